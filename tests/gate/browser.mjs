// What tests of the gate's pages share. Each is called as: node TEST BROWSER URL CASE [FOLDER]. It prints TAP; pictures are
// written to FOLDER.
import { once } from 'node:events';
import { readFile } from 'node:fs/promises';
import { createServer } from 'node:http';
import { basename, extname } from 'node:path';
import { chromium } from 'playwright-core';

const [, , program, address, what, into] = process.argv;
export const url = address;
export const folder = into;
export const PATIENCE_MS = 120000;
let failed = false;

export function check(text, found, wanted = true) {
    const same = JSON.stringify(found) === JSON.stringify(wanted);
    failed ||= !same;
    console.log(`${same ? '' : 'not '}ok - ${text}`);
    if (!same) console.log(`#     expected: ${JSON.stringify(wanted)}\n#     found:    ${JSON.stringify(found)}`);
}

// Returns the texts and the controls that are too small for a phone. A control within a sentence is as high as its line.
export const tooSmall = (page) => page.evaluate(() => {
    const [TEXT_PX_MIN, CONTROL_PX_MIN] = [13, 44];
    const shown = [...document.querySelectorAll('body *')].filter((it) => it.checkVisibility({ visibilityProperty: true }));
    const hasText = (it) => [...it.childNodes].some((node) => node.nodeName === '#text' && node.data.trim());
    const texts = shown.filter(hasText).map((it) => [it, parseFloat(window.getComputedStyle(it).fontSize)]).filter(([, px]) => px > 0 && px < TEXT_PX_MIN);
    const controls = shown.filter((it) => it.matches('button:not(pre *), select, input, summary'))
        .map((it) => [it, (it.closest('label') ?? it).getBoundingClientRect()]).map(([it, { width, height }]) => [it, Math.min(width, height)])
        .filter(([, px]) => Math.round(px) < CONTROL_PX_MIN);
    return [...new Set([...texts, ...controls].map(([it, px]) => `#${it.closest('[id]')?.id} ${it.localName}: ${px.toFixed(1)} px`))];
});

export let servedBytes = 0;

// Serves the site in the folder URL below a path, with its page for a wrong address, as GitHub Pages does. Returns the site's address.
export async function serveSite(prefix) {
    const types = { '.html': 'text/html', '.js': 'text/javascript', '.css': 'text/css' }; // An old server knows no more.
    const server = createServer(async (request, response) => {
        const [path] = request.url.split('?');
        const name = path.startsWith(prefix) ? path.slice(prefix.length) || 'index.html' : 'outside';
        const body = await readFile(`${url}/${name}`).catch(() => null);
        servedBytes += body?.length ?? 0;
        if (body) response.writeHead(200, { 'Content-Type': types[extname(name)] ?? 'application/octet-stream' }).end(body);
        else response.writeHead(404, { 'Content-Type': 'text/html' }).end(await readFile(`${url}/404.html`));
    }).listen(0, '127.0.0.1');
    await once(server, 'listening');
    return `http://127.0.0.1:${server.address().port}${prefix}`;
}

// Playwright cannot drive Debian's Firefox, so firefox.mjs gets a browser of Puppeteer.
const launchFirefox = async () => (await import('puppeteer-core')).launch({ browser: 'firefox', executablePath: program });

export const browser = await (basename(program).startsWith('firefox') ? launchFirefox() : chromium.launch({
    executablePath: program,
    args: ['--disable-gpu', '--disable-quic', '--no-first-run', '--disable-background-networking', '--disable-component-update', '--disable-sync',
        '--host-resolver-rules=MAP evil.example 127.0.0.1'],
}));

export async function run(cases) {
    try {
        await cases[what]();
    } catch (error) {
        check(`${what} runs to its end`, error.message, '');
    }
    await browser.close();
    process.exit(failed ? 1 : 0); // a server of a case that failed may be open
}
