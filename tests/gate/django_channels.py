#!/usr/bin/env python3
"""Django Channels' Pub/Sub layer, with one layer on each of two gateways. Prints TAP.

usage: django_channels.py PORT PORT
"""
import asyncio
import sys

from channels_redis.pubsub import RedisPubSubChannelLayer

sys.dont_write_bytecode = True
from resp_client import PATIENCE_S, Redis, equals, soon  # noqa: E402


async def main(ports):
    first, second = (RedisPubSubChannelLayer(hosts=[f"redis://127.0.0.1:{port}"]) for port in ports)
    channel = await second.new_channel()
    await second.group_add("room", channel)
    # The layer does not wait for the confirmations of its subscriptions.
    observer = Redis(ports[0])
    soon(lambda: len(observer("PUBSUB", "CHANNELS", "asgi*")) == 2)
    await first.group_send("room", {"type": "chat", "text": "to the group"})
    await first.send(channel, {"type": "chat", "text": "to the channel"})
    texts = [(await asyncio.wait_for(second.receive(channel), PATIENCE_S))["text"] for _ in range(2)]
    equals("Django Channels delivers between two gateways", ["to the group", "to the channel"], texts)
    await first.flush()
    await second.flush()


asyncio.run(main([int(port) for port in sys.argv[1:]]))
