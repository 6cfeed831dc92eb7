// Locks, rate limiters and sessions as programs in Node.js have them, through gates, while the test kills nodes.
// usage: node tools.mjs PORT...   until SIGTERM, and up to five minutes longer for those that have not done enough by then
// (a lock whose gate was killed is held for 10 s). Prints TAP: no lock ever had two owners, no limiter let one more through.
import { createServer } from 'node:http';
import { setTimeout as sleep } from 'node:timers/promises';
import { RedisStore as SessionStore } from 'connect-redis';
import express from 'express';
import session from 'express-session';
import Fastify from 'fastify';
import fastifyLimit from '@fastify/rate-limit';
import Redis from 'ioredis';
import { rateLimit } from 'express-rate-limit';
import { RedisStore as LimitStore } from 'rate-limit-redis';
import { RateLimiterRedis } from 'rate-limiter-flexible';
import { createClient } from 'redis';
import { Mutex, Semaphore } from 'redis-semaphore';
import Redlock from 'redlock';

const LIMIT = 5;
const WORKERS = 4;
const ports = process.argv.slice(2).map(Number);
let end = Infinity;
process.on('SIGTERM', () => { end = Date.now() + 300000; });
const goesOn = (enough) => end === Infinity || (!enough && Date.now() < end);

const clients = ports.map((port) => new Redis(port, { retryStrategy: () => 50, maxRetriesPerRequest: 0 }));
for (const client of clients) client.on('error', () => {});
// A store of scripts that loses its first connection never works, and while its program begins on a busy machine it may.
await Promise.all(clients.map((client) => new Promise((ready) => { client.once('ready', ready); })));

// Workers that each hold the lock for a moment; `most` may have it at a time.
async function lock(name, most, take) {
    const seen = { name, most, held: 0, owners: 0, errors: 0 };
    async function work(i) {
        while (goesOn(seen.held > 20)) {
            try {
                const give = await take(clients[i % clients.length]);
                seen.owners++;
                seen.worst = Math.max(seen.worst ?? 0, seen.owners);
                await sleep(3);
                seen.owners--;
                seen.held++;
                await give();
            } catch {
                seen.errors++;
                await sleep(20);
            }
        }
    }
    await Promise.all(Array.from({ length: WORKERS }, (_, i) => work(i)));
    return [`${name}: ${seen.held} times held, never by more than ${most}; ${seen.errors} errors`, seen.worst <= most && seen.held > 20];
}

// Each round has a user of its own, who is let through LIMIT times, from whichever gate it is asked.
async function limiter(name, allows) {
    let [rounds, worst, full, errors] = [0, 0, 0, 0];
    while (goesOn(full > 5)) {
        const user = `${name}${rounds++}`;
        const asked = Array.from({ length: 3 * LIMIT }, (_, i) => allows(i % clients.length, user).catch(() => { errors++; return false; }));
        const through = (await Promise.all(asked)).filter(Boolean).length;
        worst = Math.max(worst, through);
        full += through === LIMIT;
        await sleep(300);
    }
    return [`${name}: ${full} of ${rounds} users came through ${LIMIT} times, none more often; ${errors} errors`, worst === LIMIT && full > 5];
}

const HOUR = 3600;

// Express counts what it lets through by its own answers: 200, 429, or 500 where the store failed.
async function serve(app) {
    const server = createServer(app);
    await new Promise((done) => { server.listen(0, '127.0.0.1', done); });
    server.unref();
    return `http://127.0.0.1:${server.address().port}`;
}

async function get(url, options) {
    const answer = await fetch(url, options);
    if (answer.status >= 500) throw new Error(await answer.text());
    return answer;
}

async function expressLimit(client) {
    const store = new LimitStore({ sendCommand: (...words) => client.call(...words) });
    const app = express();
    app.use(rateLimit({ windowMs: HOUR * 1000, limit: LIMIT, store, keyGenerator: (request) => request.query.user, validate: false }));
    app.get('/', (_, response) => response.end('ok'));
    app.use((error, _, response, next) => (response.headersSent ? next(error) : response.status(500).end(String(error))));
    return serve(app);
}

async function fastifyApp(client) {
    const app = Fastify();
    await app.register(fastifyLimit, { max: LIMIT, timeWindow: HOUR * 1000, redis: client, keyGenerator: (request) => request.query.user });
    app.get('/', () => 'ok');
    return app.listen({ port: 0, host: '127.0.0.1' });
}

// A browser that clicks: the session counts its visits, and each application has another gate.
async function sessions() {
    const urls = await Promise.all(ports.map(async (port) => {
        const client = createClient({ url: `redis://127.0.0.1:${port}`, disableOfflineQueue: true }).on('error', () => {});
        await client.connect();
        const app = express();
        app.use(session({ store: new SessionStore({ client }), secret: 'open sesame', resave: false, saveUninitialized: false }));
        app.get('/', (request, response) => {
            request.session.visits = (request.session.visits ?? 0) + 1;
            request.session.save((error) => response.status(error ? 500 : 200).end(String(request.session.visits)));
        });
        app.use((error, _, response, next) => (response.headersSent ? next(error) : response.status(500).end(String(error))));
        return serve(app);
    }));
    let [cookie, visits, wrong, errors] = ['', 0, 0, 0];
    for (let i = 0; goesOn(visits > 20); i++) {
        try {
            const answer = await get(urls[i % urls.length], { headers: { cookie } });
            const now = Number(await answer.text());
            cookie = answer.headers.get('set-cookie')?.split(';')[0] ?? cookie;
            wrong += now <= visits;
            visits = now;
        } catch {
            errors++;
            await sleep(20);
        }
    }
    return [`express-session: ${visits} visits counted, none forgotten; ${errors} errors`, wrong === 0 && visits > 20];
}

const locks = clients.map((client) => [client, new Redlock([client], { retryCount: 50, retryDelay: 10 })]);
const flexible = clients.map((storeClient) => new RateLimiterRedis({ storeClient, points: LIMIT, duration: HOUR, keyPrefix: 'flexible' }));
const expressUrls = await Promise.all(clients.map(expressLimit));
const fastifyUrls = await Promise.all(clients.map(fastifyApp));
const options = { lockTimeout: 10000, acquireTimeout: 2000, retryInterval: 10, refreshInterval: 0 };

const results = await Promise.all([
    lock('redlock', 1, async (client) => {
        const held = await locks.find(([own]) => own === client)[1].acquire(['tool:redlock'], 10000);
        return () => held.release();
    }),
    lock('redis-semaphore, a mutex', 1, async (client) => {
        const mutex = new Mutex(client, 'tool:mutex', options);
        await mutex.acquire();
        return () => mutex.release();
    }),
    lock('redis-semaphore, for two', 2, async (client) => {
        const semaphore = new Semaphore(client, 'tool:semaphore', 2, options);
        await semaphore.acquire();
        return () => semaphore.release();
    }),
    limiter('rate-limiter-flexible', (i, user) => flexible[i].consume(user).then(() => true, (no) => { if (no instanceof Error) throw no; return false; })),
    limiter('rate-limit-redis', async (i, user) => (await get(`${expressUrls[i]}/?user=${user}`)).ok),
    limiter('fastify', async (i, user) => (await get(`${fastifyUrls[i]}/?user=${user}`)).ok),
    sessions(),
]);
for (const [text, good] of results) console.log(`${good ? '' : 'not '}ok - ${text}`);
process.exit(results.every(([, good]) => good) ? 0 : 1);
