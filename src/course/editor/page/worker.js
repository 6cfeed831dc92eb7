// Runs scripts/lab/browser.py in Pyodide. A message from the page is a command and its arguments, and the first command is "start".
// The last answer to each command has the kind "done" or "broken".
import { loadPyodide } from 'pyodide';
import createPyodideModule from 'pyodide/pyodide.asm.mjs';
import { get } from './files.js';
import { Meter } from './meter.js';
import { Killed, runProgram } from './process.js';

const FOLDER = '/gureum/scripts/lab';
const HEARTBEAT_MS = 1000;
const meter = new Meter();
let grader = null;

const reportBreak = (error) => self.postMessage({ kind: 'broken', text: String(error?.message ?? error).trim().split('\n').pop() });

// The original needs a server that knows the media type of WebAssembly, and Pyodide waits for ever if it fails.
WebAssembly.instantiateStreaming = (response, imports) => Promise.resolve(response)
    .then(async (file) => WebAssembly.instantiate(await file.arrayBuffer(), imports)).catch(reportBreak);

function run(module, args, seconds) {
    const beganMs = meter.now();
    const exchange = grader?.exchange;
    let heartbeatMs = beganMs;
    const outcome = runProgram(module, args.split(' ').filter(Boolean), {
        restart: () => grader.forget_session(),
        exchange(request) {
            const nowMs = meter.beginCall();
            if (nowMs - beganMs > 1000 * seconds) throw new Killed();
            if (nowMs - heartbeatMs > HEARTBEAT_MS) {
                heartbeatMs = nowMs;
                self.postMessage({ kind: 'heartbeat' });
            }
            return exchange(request);
        },
    });
    return { ...outcome, seconds: (meter.beginCall() - beganMs) / 1000 };
}

async function start(name, files) {
    const [module, pyodide] = await Promise.all([
        get(`${name}.wasm`).then(async (file) => WebAssembly.compile(await file.arrayBuffer())),
        loadPyodide({ indexURL: new URL('pyodide/', location.href).href, createPyodideModule, jsglobals: {}, stdin: () => null,
            env: { PYTHONHASHSEED: '0' } }),
    ]);
    pyodide.FS.mkdirTree(FOLDER);
    for (const [file, text] of Object.entries(files)) pyodide.FS.writeFile(`${FOLDER}/${file}`, text);
    pyodide.pyimport('sys').path.append(FOLDER);
    grader = pyodide.pyimport('browser').Grader(name, {
        run: (args, seconds) => run(module, args, seconds),
        post: (message) => self.postMessage(JSON.parse(message)),
    });
    grader.describe();
    pyodide.setInterruptBuffer(meter);
}

self.onmessage = async ({ data: [command, ...args] }) => {
    try {
        meter.beginCall();
        await (command === 'start' ? start(...args) : grader[command](...args));
        self.postMessage({ kind: 'done' });
    } catch (error) {
        reportBreak(error);
    }
};
