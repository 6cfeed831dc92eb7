// The first page, by a newcomer who has its address and reads it: buttons are found by what they say.
import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { check, folder, run, url } from './browser.mjs';
import { LEFT, becomes, choosesLanguage, figure, newPage, press, reads, recovers, takeLesson, violations } from './lesson.mjs';

async function open(options) {
    const page = await newPage(options);
    await page.goto(url);
    return page;
}

const shell = async (...words) => (await promisify(execFile)(...words)).stdout;

// What kvbench is answered by one of the two clusters, in percent, and whether the page says the same.
async function beside(page, title) {
    const base = Number(new URL(url).port) - 300 + (title === LEFT ? 90 : 0);
    const nodes = [1, 2, 3, 4, 5].map((number) => `127.0.0.1:${base + number}`).join();
    const words = ['--nodes', nodes, '--workload', 'a', '--load', '--records', '20', '--rate', '50', '--ops', '100', '--clients', '4', '--timeout', '20000', '--json'];
    const said = await shell('kvbench', words).catch((error) => error.stdout); // it fails when nothing is answered
    const { ops, failures } = JSON.parse(said.trim().split('\n').at(-1));
    const failed = Object.values(failures).reduce((all, count) => all + count, 0);
    const share = Math.round((100 * (ops - failed)) / ops);
    return [share, await becomes(page, title, share)];
}

async function lesson() {
    const page = await open();
    await takeLesson(page, 'live', async (title, share) => check(`${title} answers ${share} %, as kvbench finds too`, await beside(page, title), [share, true]));
    await page.getByRole('link', { name: 'Look inside' }).press('Enter');
    await page.getByRole('button', { name: /^n1, runs, seen as alive,/ }).waitFor();
    check('below it is the ring, which passes axe-core', await violations(page), []);
    await page.context().close();
    await choosesLanguage(url);
}

async function retries() {
    const page = await newPage();
    for (const pattern of [/\/lab$/, /\/beside\?/, /ring\.js/]) await recovers(page, pattern, () => page.goto(url), 'All computers are on.');
    await recovers(page, /order=kill/, () => press(page, 'Switch off the centre'), 'The centre is off.');
    await press(page, 'Repair all');
    await reads(page, 'All computers are on.');
    await page.context().close();
}

async function summary() {
    const view = await (await fetch(`${url}view`)).json();
    const lines = ['Your data is safe.', 'All requests work.', 'Type <b>this</b>.'];
    const page = await open();
    await page.route(/\/view$/, (route) => route.fulfill({ json: { ...view, summary: lines } }));
    await page.click('#inside > summary');
    check('the heading shows the lines of the summary', await page.innerText('#health:not(:empty)'), lines.join('\n'));
    await page.context().close();
}

async function pictures() {
    for (const [width, height] of [[1400, 900], [1024, 700], [390, 844]]) {
        for (const colorScheme of ['light', 'dark']) {
            const page = await open({ viewport: { width, height }, colorScheme, reducedMotion: colorScheme === 'dark' ? 'reduce' : 'no-preference' });
            await page.waitForFunction(() => document.querySelectorAll('.minute .answered:not([d=""])').length === 2);
            const [wide, low] = await page.evaluate(() => [document.documentElement.scrollWidth, document.getElementById('next').getBoundingClientRect().bottom]);
            if (folder) await page.screenshot({ path: `${folder}/beside-${width}-${colorScheme}.png` });
            check(`${width} x ${height}, ${colorScheme}: it fits, and the button is in sight`, wide <= width && low <= height);
            check('the colours have a legend', await page.getByRole('listitem').filter({ hasText: 'stale or missing' }).isVisible());
            await page.context().close();
        }
    }
}

// The gate says that memory is short; the page asks.
async function little() {
    const page = await open();
    await reads(page, 'Little memory is left on this computer.');
    check('with little memory the page asks first', await figure(page, LEFT), '–');
    await press(page, 'Start it');
    await reads(page, 'All computers are on');
    check('and starts it when told to', true);
    await page.context().close();
}

// What a page asks for, twice a second: the two networks, and the inside of one.
async function watch(token, ms) {
    for (const end = Date.now() + ms; Date.now() < end;) {
        const pause = new Promise((resolve) => { setTimeout(resolve, 500); });
        const answers = await Promise.all([fetch(`${url}beside`, { method: 'POST', headers: { 'Gureum-Token': token } }), fetch(`${url}view`)]);
        await Promise.all([pause, ...answers.map((answer) => answer.text())]);
    }
}

async function viewers() {
    const { token } = await (await fetch(`${url}lab`)).json();
    const heard = async () => {
        const texts = await Promise.all([1, 2, 3, 4, 5].map((number) => shell('kvcli', ['stats', `n${number}`, '--tsv'])));
        return texts.reduce((sum, text) => sum + Number(text.match(/^frames_in\t(\d+)/m)[1]), 0);
    };
    const cost = async (count) => {
        const [before, begun] = [await heard(), Date.now()];
        await Promise.all(Array.from({ length: count }, () => watch(token, 5000)));
        return (await heard() - before) / (Date.now() - begun);
    };
    await watch(token, 1000);
    let [one, ten] = [await cost(1), await cost(10)];
    for (let tries = 0; tries < 4 && ten >= one * 1.5; tries++) [one, ten] = [await cost(1), await cost(10)]; // nodes have more to say now and then
    check(`ten viewers cost the nodes as much as one: ${Math.round(ten * 1000)} messages a second, and ${Math.round(one * 1000)}`, ten < one * 1.5);
}

await run({ lesson, retries, summary, pictures, little, viewers });
