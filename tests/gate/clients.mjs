// What people do with Redis from Node.js, through a gate: usage: node clients.mjs PORT. Prints TAP. With a second
// argument it loops until it is told to stop (SIGTERM), while the test kills nodes, and prints what it saw.
import { createClient } from 'redis';
import Redis from 'ioredis';

const port = Number(process.argv[2]);
let failed = false;

function check(text, found, wanted) {
    const same = JSON.stringify(found) === JSON.stringify(wanted);
    failed ||= !same;
    console.log(`${same ? '' : 'not '}ok - ${text}`);
    if (!same) console.log(`#     expected: ${JSON.stringify(wanted)}\n#     found:    ${JSON.stringify(found)}`);
}

async function collect(pages) {
    const all = [];
    for await (const page of pages) all.push(...page);
    return all.sort();
}

const TOO_LARGE = 'x'.repeat(2 << 20);

// Returns the first word of the error with which the promise is rejected.
const refusal = (promise) => promise.then(() => 'resolved', (error) => error.message.split(' ')[0]);

async function withIoredis() {
    const r = new Redis(port);
    check('ioredis: puts and gets', [await r.set('io:a', 1), await r.get('io:a'), await r.get('io:none')], ['OK', '1', null]);
    check('ioredis: counters', [await r.incr('io:a'), await r.incrby('io:a', 5)], [2, 7]);
    check('ioredis: time to live', [await r.expire('io:a', 1000), await r.ttl('io:a') > 900], [1, true]);
    const pipe = r.pipeline();
    for (let i = 0; i < 100; i++) pipe.set(`io:k${i}`, i).get(`io:k${i}`);
    const answers = (await pipe.exec()).map(([, answer]) => answer).filter((_, i) => i % 2);
    check('ioredis: a pipeline, in order', answers, Array.from({ length: 100 }, (_, i) => String(i)));
    check('ioredis: scans', (await collect(r.scanStream({ match: 'io:k*' }))).length, 100);
    check('ioredis: a transaction', await r.multi().set('io:t', 1).incr('io:t').exec(), [[null, 'OK'], [null, 2]]);
    check('ioredis: a refused transaction is rejected',
        await refusal(r.multi().rpush('io:l', 'a').rpush('io:l', TOO_LARGE).exec()), 'OVERLOADED');
    const other = new Redis(port, { db: 1 });
    check('ioredis: another database', [await other.get('io:a'), await other.set('io:a', 'one'), await r.get('io:a')], [null, 'OK', '7']);
    check('ioredis: which keeps its keys', [await other.get('io:a'), await other.flushdb()], ['one', 'OK']);
    await other.quit();
    await r.quit();
}

async function withNodeRedis() {
    const r = await createClient({ url: `redis://127.0.0.1:${port}` }).on('error', () => {}).connect();
    check('node-redis: puts and gets', [await r.set('nr:a', '1'), await r.get('nr:a'), await r.get('nr:none')], ['OK', '1', null]);
    check('node-redis: counters', [await r.incr('nr:a'), await r.incrBy('nr:a', 5)], [2, 7]);
    check('node-redis: once', [await r.set('nr:once', '1', { condition: 'NX' }), await r.set('nr:once', '2', { condition: 'NX' })], ['OK', null]);
    await Promise.all(Array.from({ length: 100 }, (_, i) => r.set(`nr:k${i}`, String(i))));
    check('node-redis: scans', (await collect(r.scanIterator({ MATCH: 'nr:k*' }))).length, 100);
    check('node-redis: a refused transaction is rejected',
        await refusal(r.multi().rPush('nr:l', 'a').rPush('nr:l', TOO_LARGE).exec()), 'OVERLOADED');
    await r.close();
}

// Counts up in a key of its own, and reads it back. What is read must be what was written last, or the one before it
// if the outcome of that is not known.
async function loop() {
    const r = new Redis(port, { retryStrategy: () => 50, maxRetriesPerRequest: 0 });
    const errors = {};
    let [done, wrong, longest, last] = [0, 0, 0, Date.now()];
    let stop = false;
    r.on('error', () => {});
    process.on('SIGTERM', () => { stop = true; });
    for (let i = 0; !stop; i++) {
        try {
            await r.set('io:loop', i);
            const found = Number(await r.get('io:loop'));
            if (found !== i) wrong++;
            longest = Math.max(longest, Date.now() - last);
            last = Date.now();
            done++;
        } catch (error) {
            const name = error.message.split(' ')[0];
            errors[name] = (errors[name] ?? 0) + 1;
            await new Promise((resolve) => setTimeout(resolve, 10));
        }
    }
    console.log(JSON.stringify({ done, wrong, longest, errors }));
    r.disconnect();
}

if (process.argv[3]) {
    await loop();
} else {
    await withIoredis();
    await withNodeRedis();
    process.exitCode = failed ? 1 : 0;
}
