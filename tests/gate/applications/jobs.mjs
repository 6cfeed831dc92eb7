// A job queue runs 2,000 plain jobs, and 1,484 delayed jobs that are all due when its worker starts. See applications_test.sh.
//
// usage: jobs.mjs bull|bullmq|bee-queue
import { spawn } from 'node:child_process';
import { createRequire } from 'node:module';
import { setTimeout as sleep } from 'node:timers/promises';

const CONCURRENCY = 10, DELAY_MS = 1000;
const PATIENCE_MS = 30000 * Number(process.env.KV_PATIENCE ?? 4);
const name = process.argv[2];
const Library = createRequire(import.meta.url)(name); // Unlike import, this looks in $NODE_PATH.
const redis = { host: '127.0.0.1', port: Number(process.env.GATEWAY_PORT) };
const errors = [];
const watched = (emitter) => emitter.on('error', (error) => errors.push(error.message));

// Each function opens a queue. `work` starts a worker and returns it.
const QUEUES = {
    bull(title) {
        const queue = watched(new Library(title, { redis }));
        return {
            add: (data, delay) => queue.add(data, { delay }),
            work(handler) {
                queue.process(CONCURRENCY, handler);
                return queue;
            },
            completed: () => queue.getCompletedCount(),
        };
    },
    bullmq(title) {
        const queue = watched(new Library.Queue(title, { connection: redis }));
        return {
            add: (data, delay) => queue.add('mail', data, { delay }),
            work: (handler) => watched(new Library.Worker(title, handler, { connection: redis, concurrency: CONCURRENCY })),
            completed: () => queue.getCompletedCount(),
        };
    },
    'bee-queue'(title) {
        const queue = watched(new Library(title, { redis }));
        return {
            add: (data, delay) => (delay ? queue.createJob(data).delayUntil(Date.now() + delay) : queue.createJob(data)).save(),
            work(handler) {
                const worker = watched(new Library(title, { redis, activateDelayedJobs: true }));
                worker.process(CONCURRENCY, handler);
                return worker;
            },
            completed: async () => (await queue.checkHealth()).succeeded,
        };
    },
};

async function run(kind, count, delay, killAt) {
    const queue = QUEUES[name](`${name}-${kind}`), ran = [];
    let next = 0;
    await Promise.all(Array.from({ length: CONCURRENCY }, async () => {
        while (next < count) await queue.add({ number: next++ }, delay);
    }));
    await sleep(delay);
    const begun = Date.now();
    let progressed = begun;
    const worker = queue.work(async (job) => {
        progressed = Date.now();
        if (ran.push(job.data.number) === killAt) spawn(process.env.KILL_NODE);
    });
    while ((ran.length < count || await queue.completed() < count) && Date.now() - progressed < PATIENCE_MS) await sleep(100);
    const found = [ran.length, new Set(ran).size, await queue.completed()];
    const verdict = found.every((number) => number === count) ? 'ok' : 'not ok';
    console.log(`${verdict} - ${name} runs each of ${count} ${kind} jobs once (${found} in ${Date.now() - begun} ms)`);
    await worker.close();
}

await run('plain', 2000, 0, 1000);
await run('delayed', 1484, DELAY_MS);
console.log(`${errors.length ? 'not ok' : 'ok'} - ${name} reports no error`, ...new Set(errors));
process.exit(0);
