// Measures a worker's time, and interrupts a call of the student's code that does not return.
//
// Python polls its interrupt buffer once in about 50 loop iterations or function calls. Another thread could write to that buffer
// only if the server sent special headers. Instead, the Meter is the buffer, and counts the polls. That count measures work, so a slow
// or busy machine stops the same calls as a fast one.
const SIGINT = 2;
const CALL_POLLS_MAX = 400000;
const CALL_MS_MAX = 20000; // for a loop whose iterations are slow
const POLLS_PER_READING = 16;
const GAP_MS_MAX = 2000; // A longer gap between two readings means that the machine was asleep.

export class Meter {
    #ms = 0;
    #readAt = performance.now();
    #polls = 0;
    #callBeganMs = 0;

    now() {
        const time = performance.now();
        this.#ms += Math.min(time - this.#readAt, GAP_MS_MAX);
        this.#readAt = time;
        return this.#ms;
    }

    // Returns the time.
    beginCall() {
        this.#polls = 0;
        this.#callBeganMs = this.now();
        return this.#callBeganMs;
    }

    get 0() {
        if (++this.#polls % POLLS_PER_READING) return 0;
        if (this.#polls < CALL_POLLS_MAX && this.now() - this.#callBeganMs < CALL_MS_MAX) return 0;
        this.beginCall();
        return SIGINT;
    }

    set 0(cleared) { /* The Meter stores no signal. */ }
}
