// The guided tour and the drawing of the ring, in a browser. browser.mjs describes the arguments.
import { execFileSync } from 'node:child_process';
import { browser, check, folder, PATIENCE_MS, run, url } from './browser.mjs';

const DESKTOP = { width: 1400, height: 900 };
const PHONE = { width: 390, height: 844 };

async function open(viewport, tourFirst = false) {
    const context = await browser.newContext({ viewport, reducedMotion: 'reduce' });
    context.setDefaultTimeout(PATIENCE_MS);
    const page = await context.newPage();
    page.on('pageerror', (error) => check('the page has no error', error.message, ''));
    await page.goto(url);
    await page.waitForSelector('#beside:not([hidden]), #inside.alone');
    if (await page.isVisible('#beside')) {
        await page.waitForFunction(() => document.querySelectorAll('.minute .answered:not([d=""])').length === 2);
        if (tourFirst) await page.click('#step-summary');
        await page.click(tourFirst ? '#next:not([aria-disabled=true])' : '#inside > summary');
    } else if (tourFirst) {
        await page.click('#tour-button');
    }
    await page.waitForSelector('#ring .vnodes path', { state: 'attached' });
    return page;
}

// What each step must report, whatever happened before it.
const RESULTS = [
    /Centralised: 0 %.*Decentralised: [1-9]\d+ %/,
    /n4 is dead.*considered n5 dead.*n5 refuted/,
    /replicas are n1, n3 and n2.*n5 stores it as a hint for n1.*n1 has “second”/,
    /Jeju through n1 failed.*Daegu through n4 succeeded.*read Seoul and Busan.*All replicas have Busan/,
    /about 1\/6.*has left, and [1-9][\d,]* of/,
    /receives [1-9]\d* bytes per second/,
    /keeps bread,eggs\. The causal key keeps 2 siblings\. The set merges to bread, eggs and milk/,
];

// Whether the instruction, its button and the drawing are all in the window, with the drawing above the tour's card.
const fitsOnScreen = (page) => page.evaluate(() => {
    const box = (id) => document.getElementById(id).getBoundingClientRect();
    const drawing = box(document.body.dataset.tour === 'networks' ? 'networks' : 'ring');
    const text = document.getElementById('tour-text');
    return drawing.top >= 0 && drawing.bottom <= box('tour').top && box('tour-do').bottom <= box('tour').bottom &&
        text.scrollHeight <= text.clientHeight && document.documentElement.scrollWidth <= innerWidth;
});

// Presses the step's buttons, at most `presses` of them. Returns whether everything fitted on the screen.
async function takeStep(page, number, presses = Infinity) {
    let fitted = true;
    await page.getByRole('button', { name: `Step ${number}:` }).click();
    for (let pressed = 0; ; pressed++) {
        const label = await page.textContent('#tour-do[aria-disabled=false]');
        fitted &&= await fitsOnScreen(page);
        if (label === 'Start the step again') throw new Error(await page.textContent('#tour-text'));
        if (pressed === presses || ['Next step', 'End the tour'].includes(label)) break;
        await page.click('#tour-do');
    }
    if (folder) await page.screenshot({ path: `${folder}/tour-${page.viewportSize().width}-${number}.png` });
    return fitted;
}

async function takeSteps(viewport, numbers) {
    const page = await open(viewport, true);
    if (process.env.KV_LONG) await takeStep(page, 4, 1); // The next step inherits a network partition.
    for (const number of numbers) {
        const fitted = await takeStep(page, number);
        const results = await page.textContent('#tour-results');
        check(`${viewport.width} pixels: step ${number} fits on the screen, and shows its result`, [fitted, RESULTS[number - 1].test(results) || results], [true, true]);
    }
    await page.click('#tour-close');
    check('the controls return after the tour', await page.isVisible('#key-form'));
    await page.context().close();
}

// Steps 1 and 2 leave nodes off. The last step leaves the cluster healthy.
const tour = () => takeSteps(DESKTOP, process.env.KV_LONG ? [6, 5, 1, 2, 7, 4, 7, 3] : [1, 2, 7, 3]);
const phoneTour = () => takeSteps(PHONE, [1, 2, 3, 4, 5, 6, 7]);

// KV_DIR and KV_CLUSTER_SH name the cluster and its script.
async function interference() {
    const cluster = (...words) => execFileSync(process.env.KV_CLUSTER_SH, [...words, '--dir', process.env.KV_DIR]);
    const kvcli = (...words) => execFileSync(`${process.env.KV_BIN}/kvcli`, words, { encoding: 'utf8' });
    const page = await open(DESKTOP, true);
    await takeStep(page, 3, 2);
    kvcli('put', 'course/53', 'mine');
    await page.click('#tour-do');
    await page.locator('#tour-text', { hasText: 'another client has written the key' }).waitFor();
    for (const [step, presses, interfere] of [[3, 2, () => cluster('kill', '5')], [4, 1, () => cluster('heal')],
        [2, 0, () => kvcli('fault', 'skew', '5000', '--to', 'n4')], [7, 0, () => kvcli('fault', 'drop', '--percent', '20')]]) {
        await takeStep(page, step, presses);
        interfere();
        await page.locator('#tour-do', { hasText: 'Start the step again' }).waitFor();
        check(`a fault from the terminal stops step ${step}, and withdraws its results`,
            [/the tour did not order that/.test(await page.textContent('#tour-text')), await page.textContent('#tour-results')], [true, '']);
    }
    await takeStep(page, 6, 0);
    check('the next step ends the injected faults', kvcli('fault', 'list').includes('drop'), false);
    await page.context().close();
}

// The walks of many keys, each with the replicas that the cluster itself computes.
const walksOf = (page, count) => page.evaluate(async (keys) => {
    const { currentRing, walkOf } = await import('./page/placement.js');
    const places = await Promise.all(Array.from({ length: keys }, (_, i) => fetch(`where/key${i}`).then((answer) => answer.json())));
    return places.map((place) => ({ ...place, stops: walkOf(currentRing(), place) }));
}, count);
const namesWith = (role, stops) => stops.filter((stop) => stop.role === role).map((stop) => stop.name);
const differs = (a, b) => a.join() !== b.join();

async function placement() {
    const page = await open(DESKTOP);
    const ticks = await page.$$eval('#ring .vnodes path', (paths) => paths.map((path) => path.getAttribute('d').split('M').length - 1));
    check('each node has 256 ticks', ticks, [256, 256, 256, 256, 256]);
    await page.fill('#key', 'course/53');
    await page.waitForFunction(() => document.getElementById('walk-text').textContent.includes('partition 1879 of 4096'));
    check('the walk leads to the replicas', await page.locator('#walk-stops [data-role=replica] b').allTextContents(), ['n1', 'n3', 'n2']);
    const turn = await page.$eval('#ring .key-disc', (disc) => Math.atan2(disc.cx.baseVal.value, -disc.cy.baseVal.value) / (2 * Math.PI));
    check('the key is drawn in its partition', Math.floor(turn * 4096), 1879);
    const wrong = (await walksOf(page, 100)).filter(({ stops, homes, fallbacks }) =>
        differs(namesWith('replica', stops), homes) || differs(namesWith('fallback', stops), fallbacks));
    check('the walks of 100 keys yield their preference lists', wrong, []);

    const roles = (homes, moving) => page.evaluate(async (place) => {
        const { walkOf } = await import('./page/placement.js');
        const members = ['a', 'b', 'c'].map((name) => ({ name, zone: '' }));
        const vnodes = [['1', 1], ['2', 2], ['c', 0], ['d', 0]].map(([digit, member]) => [digit.repeat(16), member]);
        return walkOf({ members, vnodes, partitions: 2 }, place).map(({ name, role }) => `${name} ${role}`).join(', ');
    }, { partition: 1, homes, moving });
    check('a walk wraps around, and skips a full node', await roles(['a', 'c'], []), 'a replica, a again, b load, c replica');
    check('the walk of a moving key ends at its new replicas', await roles(['a', 'c'], [{ from: 'c', to: 'b' }]), 'a replica, a again, b replica');
    await page.context().close();
}

// n1 and n2 share a zone.
async function zones() {
    const page = await open(DESKTOP);
    const walks = await walksOf(page, 100);
    check('with zones, the walks still yield the replicas', walks.filter(({ stops, homes }) => differs(namesWith('replica', stops), homes)), []);
    const skipped = new Set(walks.flatMap(({ stops }) => namesWith('zone', stops)));
    check('only the nodes that share a zone are skipped for it', [...skipped].sort(), ['n1', 'n2']);
    await page.fill('#key', walks.find(({ stops }) => namesWith('zone', stops).length).key);
    await page.waitForFunction(() => document.getElementById('walk-note').textContent.includes('zone already has a replica'));
    await page.context().close();
}

await run({ tour, phoneTour, interference, placement, zones });
