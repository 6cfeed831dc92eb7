"""Django Channels sends to a group whose members are in 120 server processes. See applications_test.sh.

Each process has one RedisChannelLayer with a key of its own, so 120 layers send the commands of 120 processes.
"""
import asyncio
import os
import subprocess

from channels_redis.core import RedisChannelLayer
from resp_client import PATIENCE_S, equals

PROCESSES, MESSAGES = 120, 20


async def receive_all(layer, channel):
    return [(await layer.receive(channel))["number"] for _ in range(MESSAGES)]


async def main():
    hosts = [("127.0.0.1", int(os.environ["GATEWAY_PORT"]))]
    layers, members = [RedisChannelLayer(hosts=hosts) for _ in range(PROCESSES)], []
    for layer in layers:
        channel = await layer.new_channel()
        await layer.group_add("room", channel)
        members.append(asyncio.create_task(receive_all(layer, channel)))
    for number in range(MESSAGES):
        if number == MESSAGES // 2:
            subprocess.Popen(os.environ["KILL_NODE"])
        await layers[0].group_send("room", {"type": "chat", "number": number})
    received = await asyncio.wait_for(asyncio.gather(*members), PATIENCE_S)
    equals(f"Django Channels delivers each message to {PROCESSES} processes, once and in order", [],
           [numbers for numbers in received if numbers != list(range(MESSAGES))])
    for layer in layers:
        await layer.close_pools()


asyncio.run(main())
