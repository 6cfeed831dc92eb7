// Writes through ioredis or node-redis until it is killed. The first argument names the library; writers.sh describes the
// other arguments and the output.
import { setTimeout as sleep } from 'node:timers/promises';

const [library, mode, name, ...ports] = process.argv.slice(2);
const gateways = ports.map((port) => ({ host: '127.0.0.1', port: Number(port) }));
const ignore = () => {};

async function connectIoredis() {
    const { Redis } = await import('ioredis');
    if (mode === 'sentinel') {
        const store = new Redis({ name: 'gureum', sentinels: gateways, socketTimeout: 1000, sentinelCommandTimeout: 500 });
        return store.on('error', ignore);
    }
    const store = new Redis.Cluster(gateways, { redisOptions: { socketTimeout: 1000 } });
    return store.on('error', ignore);
}

async function connectNodeRedis() {
    const { createCluster, createSentinel } = await import('redis');
    const options = { pingInterval: 300, socket: { socketTimeout: 1000, reconnectStrategy: 50 } };
    if (mode === 'sentinel') {
        const store = createSentinel({
            name: 'gureum', sentinelRootNodes: gateways, nodeClientOptions: options, sentinelClientOptions: options,
        });
        await store.on('error', ignore).connect();
        return store;
    }
    const store = createCluster({
        rootNodes: gateways.map((socket) => ({ socket })), defaults: options,
        topologyRefreshOnReconnectionAttemptStrategy: 50,
    });
    await store.on('error', ignore).connect();
    return store;
}

const client = await (library === 'ioredis' ? connectIoredis() : connectNodeRedis());
for (let step = 1; ; await sleep(20)) {
    try {
        await client.set(`${name}:${step}`, String(step));
        const count = await client.incr(`${name}:count`);
        console.log(`ok ${Date.now()} ${step++} ${count}`);
    } catch (error) {
        console.log(`error ${Date.now()} ${error}`);
    }
}
