// Adds plain jobs to a queue with its default settings, and then processes them. Prints the seconds of both phases as JSON.
// usage: node job-queues.mjs NODE_DIRECTORY bull|bullmq|bee-queue PORT JOBS AT_A_TIME
import assert from 'node:assert';
import { createRequire } from 'node:module';
import { resolve } from 'node:path';

const [directory, library, ...numbers] = process.argv.slice(2);
const [port, jobs, concurrency] = numbers.map(Number);
const Library = createRequire(resolve(directory, 'package.json'))(library);
const redis = { host: '127.0.0.1', port };
const name = `bench${process.pid}`;

const queue = {
    bull() {
        const q = new Library(name, { redis });
        return {
            ready: q.isReady(),
            add: (data) => q.add(data),
            work: (run, done) => q.on('error', assert.ifError).on('completed', done).process(concurrency, run),
            completed: () => q.getCompletedCount(),
        };
    },
    bullmq() {
        const q = new Library.Queue(name, { connection: redis });
        return {
            ready: q.waitUntilReady(),
            add: (data) => q.add('job', data),
            work: (run, done) => new Library.Worker(name, run, { connection: redis, concurrency })
                .on('error', assert.ifError).on('completed', done),
            completed: () => q.getCompletedCount(),
        };
    },
    'bee-queue'() {
        const q = new Library(name, { redis });
        return {
            ready: q.ready(),
            add: (data) => q.createJob(data).save(),
            work: (run, done) => q.on('succeeded', done).process(concurrency, run),
            completed: async () => (await q.checkHealth()).succeeded,
        };
    },
}[library]();

async function seconds(phase) {
    const begun = performance.now();
    await phase();
    return (performance.now() - begun) / 1000;
}

await queue.ready;
const runs = new Array(jobs).fill(0);
let added = 0, completed = 0;
const add = await seconds(() => Promise.all(Array.from({ length: concurrency }, async () => {
    while (added < jobs) await queue.add({ number: added++ });
})));
const work = await seconds(() => new Promise((finish) => {
    queue.work(async (job) => { runs[job.data.number]++; }, () => ++completed === jobs && finish());
}));
assert(runs.every((count) => count === 1), 'a job did not run exactly once');
assert.equal(await queue.completed(), jobs);
console.log(JSON.stringify({ add, work }));
process.exit(0);
