// Calls kvsim.wasm (course/playground/exports.h). Each call gets a fresh instance, so a failed assertion leaves nothing behind.
const STDOUT = 1;
const ERRNO_BADF = 8;

export function instantiate(module) {
    const output = { stdout: '', stderr: '' };
    const decoder = new TextDecoder();
    let exports = null;

    function write(fd, vectors, count, written) {
        const memory = new DataView(exports.memory.buffer);
        let total = 0;
        for (let i = 0; i < count; i++) {
            const length = memory.getUint32(vectors + 8 * i + 4, true);
            const bytes = new Uint8Array(memory.buffer, memory.getUint32(vectors + 8 * i, true), length);
            output[fd === STDOUT ? 'stdout' : 'stderr'] += decoder.decode(bytes);
            total += length;
        }
        memory.setUint32(written, total, true);
        return 0;
    }

    // The simulator only prints. Every other system call that the C library imports fails.
    const wasi = Object.fromEntries(WebAssembly.Module.imports(module).map(({ name }) => [name, name === 'fd_write' ? write : () => ERRNO_BADF]));
    return WebAssembly.instantiate(module, { wasi_snapshot_preview1: wasi }).then((instance) => {
        exports = instance.exports;
        exports._initialize();
        return { exports, output };
    });
}

function cString(exports, text) {
    const bytes = new TextEncoder().encode(`${text}\0`);
    const address = exports.malloc(bytes.length);
    new Uint8Array(exports.memory.buffer).set(bytes, address);
    return address;
}

// compileStreaming would need the server to know the media type of WebAssembly.
export async function load(name = 'kvsim.wasm') {
    const response = await fetch(new URL(name, import.meta.url));
    if (!response.ok) throw new Error(`the server answered ${response.status} for ${name}`);
    return WebAssembly.compile(await response.arrayBuffer());
}

// Returns the recording, and the reason why it ends early (empty if it is complete).
export async function record(module, script) {
    const { exports, output } = await instantiate(module);
    try {
        const valid = exports.playground_record(cString(exports, script));
        return { text: output.stdout, failure: valid ? '' : output.stderr.trim() };
    } catch (error) {
        return { text: output.stdout, failure: output.stderr.trim() || error.message };
    }
}

// The hash that `kvsim --nodes 0` prints after "trace".
export async function traceHash(module, seed, topology, scenario) {
    const { exports } = await instantiate(module);
    const hash = exports.playground_trace(seed, cString(exports, topology), cString(exports, scenario));
    return BigInt.asUintN(64, hash).toString(16).padStart(16, '0');
}
