// The page's side of worker.js. It runs one command at a time, and replaces a worker that was stopped.

// meter.js cannot end a loop that catches its interrupt, or a single endless operation. The watchdog then ends the worker.
// It counts its own ticks, so that the time in which the machine sleeps does not count.
const SILENT_SECONDS_MAX = 45;
const ENDLESS = `Your code did not return for ${SILENT_SECONDS_MAX} s, and was stopped. Look for an endless loop, `
    + 'perhaps around "except:", which catches the attempt to stop it.';

export class Stopped extends Error {}

export class Grader {
    #startCommand;
    #onParts;
    #worker = null;
    #started = null;
    #reject = null; // of the running command

    constructor(name, files, onParts) {
        this.#startCommand = ['start', name, files];
        this.#onParts = onParts;
    }

    start() {
        if (!this.#worker) {
            this.#worker = new Worker('worker.js', { type: 'module' });
            this.#started = this.#send(this.#startCommand, this.#onParts, Infinity);
        }
        return this.#started;
    }

    async run(command, onMessage) {
        await this.start();
        await this.#send(command, onMessage, SILENT_SECONDS_MAX);
    }

    stop(reason = new Stopped()) {
        this.#worker?.terminate();
        this.#worker = null;
        this.#reject?.(reason);
    }

    #send(command, onMessage, patience) {
        let silent = 0;
        const watchdog = setInterval(() => ++silent > patience && this.stop(new Error(ENDLESS)), 1000);
        const fail = (cause) => this.stop(new Error(`The grader has failed: ${cause}\nYour file is unchanged. Run starts the grader again.`));
        return new Promise((resolve, reject) => {
            this.#reject = reject;
            this.#worker.onerror = (event) => fail(event.message ?? 'worker.js cannot be loaded');
            this.#worker.onmessage = ({ data }) => {
                silent = 0;
                if (data.kind === 'done') resolve();
                else if (data.kind === 'broken') fail(data.text);
                else if (data.kind !== 'heartbeat') onMessage(data);
            };
            this.#worker.postMessage(command);
        }).finally(() => clearInterval(watchdog));
    }
}
