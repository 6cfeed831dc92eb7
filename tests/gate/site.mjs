// The site's first page in a real browser. URL is the site's folder.
import { once } from 'node:events';
import { readFile } from 'node:fs/promises';
import { createServer } from 'node:http';
import { extname } from 'node:path';
import { check, run, url } from './browser.mjs';
import { becomes, choosesLanguage, newPage, reads, recovers, takeLesson } from './lesson.mjs';

const PREFIX = '/repository/'; // GitHub Pages serves a site below a path.
const TYPES = { '.html': 'text/html', '.js': 'text/javascript', '.css': 'text/css' };
let servedBytes = 0;

const server = createServer(async (request, response) => {
    const name = request.url.startsWith(PREFIX) ? request.url.slice(PREFIX.length) || 'index.html' : 'outside';
    const body = await readFile(`${url}/${name}`).catch(() => null);
    servedBytes += body?.length ?? 0;
    response.writeHead(body ? 200 : 404, { 'Content-Type': TYPES[extname(name)] ?? 'application/octet-stream' }).end(body);
}).listen(0, '127.0.0.1');
await once(server, 'listening');
const site = `http://127.0.0.1:${server.address().port}${PREFIX}`;

async function lesson() {
    const page = await newPage();
    page.on('request', (request) => request.url().startsWith(site) || check('requests stay within the site', request.url(), site));
    await page.goto(site);
    await page.getByText('simulated in your browser').waitFor();
    await takeLesson(page, 'site', async (title, share) => check(`${title} answers ${share} %`, await becomes(page, title, share)));
    check(`the lesson has loaded ${servedBytes} bytes without compression`, servedBytes <= 3e6);
    const links = await page.locator('#conclusion a').evaluateAll((all) => all.map((link) => link.href));
    check('it leads to the course, the playground, the editor and the manual', await Promise.all(links.map(async (link) => (await fetch(link)).status)), [200, 200, 200, 200]);
    check('so does its navigation', await page.locator('.site-navigation a').evaluateAll((all) => all.map((link) => link.href)), links);
    for (const pattern of [/lesson\.wasm/, /story\.js/, /style\.css/]) await recovers(page, pattern, () => page.reload(), 'All computers are on.');
    await page.close();
    await choosesLanguage(site);
}

// Runs in the page: a visitor gives an arbitrary order every two seconds, then repairs everything, and waits for a minute.
async function simulateVisit(seconds) {
    const [{ simulatedClusters }, { load }] = await Promise.all([import('./page/simulation.js'), import('./page/simulator.js')]);
    let [nowMs, seed] = [0, 1];
    const random = (count) => (seed = (seed * 48271) % 2147483647) % count;
    const source = simulatedClusters(() => load('lesson.wasm'), () => nowMs);
    const orderBoth = (...order) => Promise.all(['centre', 'ring'].map((cluster) => source.order(cluster, ...order)));
    const [began, first] = [performance.now(), await source.look()];
    let news = first;
    while (nowMs < seconds * 1000) {
        const node = `${1 + random(5)}`;
        if (nowMs < (seconds - 60) * 1000) await orderBoth(...[['kill', node], ['start', node], ['partition', '2,3/1,4,5'], ['heal']][random(4)]);
        else await Promise.all([orderBoth('start', '1,2,3,4,5'), orderBoth('heal')]);
        nowMs += 2000;
        news = await source.look();
    }
    return { tookMs: performance.now() - began, simulated: (news.clock - first.clock) / 1e6, failed: [news.centre, news.ring].map((it) => it.seconds.at(-1)[2]) };
}

async function pace() {
    const seconds = 300;
    const page = await newPage({ reducedMotion: 'reduce' });
    await page.goto(site);
    await reads(page, 'All computers are on.');
    const { tookMs, simulated, failed } = await page.evaluate(simulateVisit, seconds);
    check('simulated time follows the clock', simulated, seconds);
    check(`${seconds} s of faults take ${Math.round(tookMs)} ms, so a device ten times slower keeps up`, tookMs * 10 < seconds * 1000);
    check('after the repair, no request fails', failed, [0, 0]);
}

await run({ lesson, pace });
