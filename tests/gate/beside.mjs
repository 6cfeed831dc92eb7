// The first page, by a newcomer who has its address and reads it: buttons are found by what they say.
import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { browser, check, folder, PATIENCE_MS, run, url } from './browser.mjs';

const LEFT = 'With a centre';
const RIGHT = 'Without a centre';

async function open(options = {}) {
    const context = await browser.newContext({ viewport: { width: 1400, height: 900 }, ...options });
    context.setDefaultTimeout(PATIENCE_MS);
    const page = await context.newPage();
    page.on('pageerror', (error) => check('the page has no error', error.message, ''));
    await page.goto(url);
    return page;
}

const shell = async (...words) => (await promisify(execFile)(...words)).stdout;
const network = (page, title) => page.getByRole('region', { name: title, exact: true });
const figure = (page, title) => network(page, title).locator('strong').textContent();
// The figure is of the last two seconds, and some requests of those may have waited for a busy machine: so it becomes what it
// has to be. Returns that it did, or what it is.
async function becomes(page, title, least, most = least) {
    const isBetween = ([name, from, to]) => {
        const share = parseInt(document.querySelector(`[aria-label="${name}"] strong`).textContent, 10);
        return share >= from && share <= to;
    };
    return page.waitForFunction(isBetween, [title, least, most]).then(() => true, () => figure(page, title));
}
const press = (page, name) => page.getByRole('button', { name, exact: true }).click();
// The focus has to be on it already, from the press before.
const enter = async (page, name) => {
    await page.waitForFunction((text) => document.activeElement.textContent === text && document.activeElement.ariaDisabled !== 'true', name);
    await page.keyboard.press('Enter');
};
const reads = (page, text) => page.getByRole('status').filter({ hasText: text }).waitFor();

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
    await press(page, 'Switch off the centre');
    await reads(page, 'The centre is off, the others are on, and no request is answered.');
    check('with the centre off nothing is answered, as kvbench finds too', await beside(page, LEFT), [0, true]);
    check('without a centre everything is', await beside(page, RIGHT), [100, true]);
    await enter(page, 'Switch off n2');
    await reads(page, 'n2 is off, and every request is answered.');
    check('one computer is off, and kvbench is answered as the page says', await beside(page, RIGHT), [100, true]);
    await page.getByRole('button', { name: 'n5, without a centre: on' }).focus();
    await page.keyboard.press('Enter');
    await reads(page, 'n2 and n5 are off');
    check('a computer can be switched off by keyboard', true);

    await page.getByRole('button', { name: 'Cut the network in two', exact: true }).focus();
    await enter(page, 'Cut the network in two');
    await reads(page, 'The network is cut in two.');
    check('cut, one half gets nothing where there is a centre', await becomes(page, LEFT, 11, 89));
    await network(page, RIGHT).getByText('are stale').waitFor();
    check('and both get answers where there is none, some of them old', await becomes(page, RIGHT, 81, 100));
    await enter(page, 'Join the halves');
    await reads(page, 'The network is healed.');
    await enter(page, 'Look inside');
    await page.getByRole('button', { name: /^n1, alive,/ }).waitFor();
    check('below it is the ring', true);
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
            check('the colours have a legend', await page.getByRole('listitem').filter({ hasText: 'stale or missing value' }).isVisible());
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

await run({ lesson, pictures, little, viewers });
