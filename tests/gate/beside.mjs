// The first page, by a newcomer who has its address and reads it: buttons are found by what they say.
import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { check, folder, run, url } from './browser.mjs';
import { LEFT, RIGHT, becomes, choosesLanguage, figure, inspect, keepsStep, newPage, press, reads, recovers, takeLesson, violations } from './lesson.mjs';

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
    await page.getByRole('button', { name: 'Look inside', exact: true }).press('Enter');
    await page.getByRole('button', { name: /^n1, runs, seen as alive,/ }).waitFor();
    check('below it is the ring, which passes axe-core', await violations(page), []);
    await page.context().close();
    await choosesLanguage(url);
}

// ---- off the path of the main button. KV_DIR and KV_CLUSTER_SH name the cluster and its script. ----

const cluster = (...words) => shell(process.env.KV_CLUSTER_SH, [...words, '--dir', process.env.KV_DIR]);
const click = (page, name) => page.locator('#tell button[aria-disabled=false]:visible', { hasText: name }).click();
const headingsOf = (page) => page.locator('.rates thead th:last-child').allTextContents();

async function openStep(number, text) {
    const page = await newPage();
    await page.goto(`${url}#step=${number}`);
    await reads(page, text);
    return page;
}

async function reloads() {
    await keepsStep(url);
    const page = await openStep(4, 'The centre keeps one list.');
    await click(page, 'Cut the links of n3');
    await reads(page, 'the decentralised lists disagree');
    await page.reload();
    await reads(page, 'Computer n3 has lost its links, and the decentralised lists disagree.');
    await page.goto('about:blank');
    await page.goto(url);
    await reads(page, 'In the centralised cluster, some links are cut. In the decentralised cluster, some links are cut.');
    await click(page, 'Repair all');
    await reads(page, 'All computers are on.');
    check('a reload repairs nothing, and every step describes the cut that it finds', true);
    await page.close();
}

async function faultsFromInside() {
    const page = await openStep(2, 'All links work.');
    await page.click('#inside > summary');
    await page.getByRole('button', { name: /^n1, runs/ }).click();
    for (const [other, loss] of [['n2', '100'], ['n3', '100'], ['n4', '30']]) {
        await page.waitForSelector('[data-order=heal][aria-disabled=false]');
        await page.selectOption('#line-to', other);
        await page.fill('#line-loss', loss);
        await page.press('#line-loss', 'Enter');
    }
    await reads(page, 'Some links lose, delay or repeat messages.');
    const linksIn = (state) => page.locator(`.links .${state}`).evaluateAll((all) => all.map((link) => link.dataset.ends));
    check('step 2 draws the links that were damaged inside', [await linksIn('broken'), await linksIn('lossy')], [['n1 n2', 'n1 n3'], ['n1 n4']]);
    check('opening the inside keeps the step', new URL(page.url()).hash, '#step=2');
    await page.click('#inside > summary');
    await inspect(page, 'faults-links');
    await shell('kvcli', ['fault', 'skew', '50', '--to', 'n5']);
    await reads(page, 'Computer n5 has a slow disk or a wrong clock.');
    await click(page, 'Repair all');
    await reads(page, 'All links work.');
    check('its button ends all injected faults', await shell('kvcli', ['fault', 'list', '--json']).then((text) => text.includes('"fault":')), false);
    await page.close();
}

async function faultsFromTerminal() {
    const page = await openStep(5, 'Without a failure');
    await cluster('kill', '5');
    await reads(page, 'In the decentralised cluster, computer n5 is off.');
    await page.getByText('After n5 failed').waitFor();
    check('step 5 names the computer that has failed', await headingsOf(page), ['After a failure', 'After n5 failed']);
    await inspect(page, 'faults-price');
    await click(page, 'Repair all');
    await reads(page, 'Without a failure');
    check('and drops its figures after the repair', await headingsOf(page), ['After a failure', 'After a failure']);

    await page.click('#step-management');
    await cluster('kill', '2', '4');
    await reads(page, 'computers n2 and n4 are off');
    check('step 4 counts the lists that it shows', await figure(page, RIGHT), '3');
    await cluster('pause', '1');
    await reads(page, 'Computer n1 is paused.');
    await inspect(page, 'faults-lists');
    await cluster('kill', '1', '3', '5');
    await reads(page, 'computers n1, n2, n3, n4 and n5 are off');
    check('a cluster that is off has no figure', await figure(page, RIGHT), '–');

    await page.click('#step-address');
    await page.waitForSelector('#next[aria-disabled=false]');
    await page.click('.computer.hub');
    await page.waitForSelector('.computer.hub.off');
    await click(page, 'Change the address');
    await reads(page, 'The centralised cluster did not confirm the new address.');
    await inspect(page, 'faults-address');
    await click(page, 'Repair all');
    await reads(page, 'Nothing is broken now');
    await page.close();
}

async function downAndUp() {
    const page = await openStep(3, 'needs a new address');
    const bothShow = (text) => page.waitForFunction((wanted) => [...document.querySelectorAll('.network strong')].every((it) => it.textContent === wanted), text);
    await page.getByRole('region', { name: RIGHT, exact: true }).locator('.computer', { hasNotText: '192.0.2.' }).first().click();
    await page.waitForSelector('.computer.off');
    await page.waitForSelector('#next[aria-disabled=false]');
    await page.fill('#octet', '201');
    await click(page, 'Change the address');
    await reads(page, 'Every computer that stores this name has the new address.');
    await cluster('down');
    await reads(page, 'Waiting for the clusters to answer');
    await bothShow('–');
    await inspect(page, 'faults-down');
    await cluster('up');
    await bothShow('192.0.2.201');
    check('both clusters have the address after down and up', true);
    await shell('kvcli', ['del', 'load/www.gureum.example']);
    await page.locator('.network strong', { hasText: '192.0.2.10' }).waitFor();
    check('a deleted address is put again', true);
    await page.close();
}

async function memberRemoved() {
    await cluster('remove', '3');
    const page = await openStep(2, 'the people on the right can reach only n2 and n4');
    await click(page, 'Cut the links');
    await reads(page, 'The network is cut in two. People who cannot reach the centre');
    await page.click('#step-management');
    await click(page, 'Cut the links of n5');
    await reads(page, 'Computer n5 has lost its links, and the decentralised lists disagree.');
    check('after n3 has left, four lists remain', await figure(page, RIGHT), '4');
    await click(page, 'Repair the links');
    await reads(page, 'The lists agree again.');
    await page.close();
    await cluster('add');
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

await run({ lesson, reloads, faultsFromInside, faultsFromTerminal, downAndUp, memberRemoved, retries, summary, pictures, little, viewers });
