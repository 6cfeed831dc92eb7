// Runs an assignment's runner (src/course/harness/runner.c) as if it were a process, and provides the imports of ../host.c.
import { ConsoleStdout, File, OpenFile, PreopenDirectory, WASI, WASIProcExit } from '@bjorn3/browser_wasi_shim';

const PAGE_BYTES = 65536;
const LOG_CHARACTERS = 1000;
const ESCAPE = Symbol('escape');
const encoder = new TextEncoder();
const decoder = new TextDecoder();

// The bridge throws this error to end the program and its forks.
export class Killed extends Error {}

const isDeath = (error) => error instanceof WASIProcExit || error instanceof WebAssembly.RuntimeError;
const bytesOf = (instance, ...range) => new Uint8Array(instance.exports.memory.buffer, ...range);
const call = (instance, pointer, argument) => instance.exports.__indirect_function_table.get(pointer)(argument);

function catchEscape(instance, part, argument) {
    const stack = instance.exports.__stack_pointer;
    const top = stack.value;
    try {
        call(instance, part, argument);
        return false;
    } catch (error) {
        if (error !== ESCAPE) throw error;
        stack.value = top;
        return true;
    }
}

// The child begins with a copy of the parent's memory. Only the shared ranges are copied back.
function fork(parent, child, shared, work, argument) {
    child.exports.memory.grow((bytesOf(parent).length - bytesOf(child).length) / PAGE_BYTES);
    bytesOf(child).set(bytesOf(parent));
    child.exports.__stack_pointer.value = parent.exports.__stack_pointer.value;
    try {
        call(child, work, argument);
    } catch (error) {
        if (!isDeath(error)) throw error;
    }
    for (const [address, size] of shared) bytesOf(parent).set(bytesOf(child, address, size), address);
}

function instantiate(module, args, files, bridge) {
    const wasi = new WASI(args, [], [...files], { debug: false });
    const shared = new Map();
    let reply = null;
    const instance = new WebAssembly.Instance(module, {
        wasi_snapshot_preview1: wasi.wasiImport,
        host: {
            request(address, size) {
                reply = bridge.exchange(decoder.decode(bytesOf(instance, address, size)));
                return reply.length; // The protocol is ASCII.
            },
            takeReply: (address) => encoder.encodeInto(reply, bytesOf(instance, address, reply.length)),
            catchEscape: (part, argument) => catchEscape(instance, part, argument),
            escape() { throw ESCAPE; },
            share: (address, size) => shared.set(address, size),
            unshare: (address) => shared.delete(address),
            fork(work, argument) {
                bridge.restart();
                fork(instance, instantiate(module, args, wasi.fds, bridge), shared, work, argument);
                bridge.restart();
            },
            now: () => performance.now(),
        },
    });
    wasi.initialize(instance);
    return instance;
}

// Returns the texts of the files "result" and "diagram", and the end of the program's own output.
export function runProgram(module, args, bridge) {
    let log = '';
    const output = new ConsoleStdout((bytes) => { log = (log + decoder.decode(bytes)).slice(-LOG_CHARACTERS); });
    const folder = new Map();
    const files = [new OpenFile(new File([])), output, output, new PreopenDirectory('.', folder)];
    try {
        instantiate(module, ['runner', 'result', ...args], files, bridge).exports._start();
    } catch (error) {
        if (!isDeath(error) && !(error instanceof Killed)) throw error;
    }
    const read = (name) => decoder.decode(folder.get(name)?.data);
    return { result: read('result'), diagram: read('diagram'), log };
}
