// A BullMQ application that runs fifty jobs at a time. tests/cluster/redis/queues_test.sh describes its interface.
import { appendFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { createInterface } from 'node:readline';

const AT_A_TIME = 50;
const { Queue, Worker } = createRequire(import.meta.url)('bullmq'); // Unlike import, this looks in $NODE_PATH.
const connection = { host: '127.0.0.1', port: Number(process.env.GATEWAY_PORT) };

if (process.argv[2] === 'work') {
    const sendMail = async (job) => appendFileSync(process.env.DONE_FILE, `${job.data.number}\n`);
    const worker = new Worker('mail', sendMail, { connection, concurrency: AT_A_TIME }).on('error', console.error);
    process.on('SIGTERM', () => worker.close());
} else {
    const queue = new Queue('mail', { connection }), adding = [];
    for await (const number of createInterface({ input: process.stdin })) {
        adding.push(queue.add('mail', { number, text: 'x'.repeat(100) }).then(() => console.log(number)));
        if (adding.length === AT_A_TIME) await adding.shift();
    }
    await Promise.all(adding);
    await queue.close();
}
