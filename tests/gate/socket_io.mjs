// Two Socket.IO servers that share rooms through the gateways. Prints TAP.
//
//     node socket_io.mjs CLUSTER_SH DIR PORT,PORT,PORT CLUSTER_PORT,CLUSTER_PORT,CLUSTER_PORT
//
// Each kind of client gets a pair of servers. The test then kills the node whose gateway Sentinel names.
import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { createServer } from 'node:http';
import { setTimeout as sleep } from 'node:timers/promises';
import { isDeepStrictEqual, promisify } from 'node:util';
import { createAdapter, createShardedAdapter } from '@socket.io/redis-adapter';
import Redis from 'ioredis';
import { createClient } from 'redis';
import { Server } from 'socket.io';
import { io as connect } from 'socket.io-client';

const [clusterScript, directory, ...lists] = process.argv.slice(2);
const [ports, clusterPorts] = lists.map((list) => list.split(',').map(Number));
const addresses = (list) => list.map((port) => ({ host: '127.0.0.1', port }));
const PATIENCE_MS = 30000 * Number(process.env.KV_PATIENCE ?? 4);

// The adapter does not handle the rejection of a PUBLISH that was in flight when its gateway died.
process.on('unhandledRejection', (error) => console.log(`# ${error.message}`));

async function eventually(text, attempt, wanted) {
    let found;
    for (const deadline = Date.now() + PATIENCE_MS; Date.now() < deadline; await sleep(50)) {
        found = await attempt().catch((error) => error.message);
        if (isDeepStrictEqual(found, wanted)) return console.log(`ok - ${text}`);
    }
    console.log(`not ok - ${text}\n#     found: ${JSON.stringify(found)}`);
}

async function startServer(name, makeClient, makeAdapter) {
    const clients = [await makeClient(), await makeClient()];
    clients.forEach((client) => client.on('error', () => {}));
    const http = createServer().listen(0, '127.0.0.1');
    await once(http, 'listening');
    const io = new Server(http, { adapter: makeAdapter(...clients) });
    io.on('who', (acknowledge) => acknowledge(name));
    const socket = connect(`http://127.0.0.1:${http.address().port}`, { transports: ['websocket'] });
    await once(socket, 'connect');
    return { io, socket };
}

async function startPair(label, makeClient, create = createAdapter) {
    const options = { key: label, channelPrefix: label };
    const makeAdapter = (pub, sub) => create(pub, sub, options);
    const [a, b] = await Promise.all([0, 1].map((i) => startServer('ab'[i], () => makeClient(i), makeAdapter)));
    return { label, a, b };
}

async function broadcast(from, to) {
    const received = once(to.socket, 'news', { signal: AbortSignal.timeout(1000) });
    from.io.emit('news', 'hello');
    return (await received)[0];
}

async function exercise({ label, a, b }, when) {
    const text = (what) => `Socket.IO, ${label}${when}: ${what}`;
    await eventually(text('broadcasts cross'), () => Promise.all([broadcast(a, b), broadcast(b, a)]), ['hello', 'hello']);
    await eventually(text('fetchSockets sees both servers'), async () => (await a.io.fetchSockets()).length, 2);
    await eventually(text('serverSideEmit is acknowledged'), () => a.io.serverSideEmitWithAck('who'), ['b']);
}

const sentinel = () => new Redis({ sentinels: addresses(ports), name: 'gureum' });
const cluster = () => new Redis.Cluster(addresses(clusterPorts));
const shardedCluster = () => new Redis.Cluster(addresses(clusterPorts), { shardedSubscribers: true });
const plain = (i) => createClient({ url: `redis://127.0.0.1:${ports[i]}` }).connect();

const fixed = [await startPair('node-redis', plain), await startPair('node-redis sharded', plain, createShardedAdapter),
    await startPair('ioredis Cluster sharded', shardedCluster, createShardedAdapter)];
const failingOver = [await startPair('ioredis Sentinel', sentinel), await startPair('ioredis Cluster', cluster)];
await Promise.all([...fixed, ...failingOver].map((pair) => exercise(pair, '')));

const [, masterPort] = await new Redis(ports[0]).on('error', () => {}).sentinel('get-master-addr-by-name', 'gureum');
await promisify(execFile)(clusterScript, ['kill', String(ports.indexOf(Number(masterPort)) + 1), '--dir', directory]);
await Promise.all(failingOver.map((pair) => exercise(pair, ', after a node dies')));
process.exit(0);
