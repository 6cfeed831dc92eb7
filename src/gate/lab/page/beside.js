// The lesson "What if a computer fails?": a centralised and a decentralised cluster under the same load. One sentence says what
// just happened, and one button does what comes next.
//
// The clusters come from a source, which is the gateway (main.js) or a simulation (src/course/lesson/page/simulation.js):
//   look(after, octet)             resolves to the answer of POST /beside
//   order(cluster, order, nodes)   resolves to the answer of POST /lab; the cluster is 'centre' or 'ring'
import { byId, html, onPress, persist, setText, sleep, valueText, waits } from './api.js';
import { cutAround, differentLists, hasInjectedFaults, inState, isWhole, numbersOf, repairOrders } from './facts.js';
import { layout } from './layout.js';
import { ALL_PAGES, navigation } from './navigation.js';
import { makePanel } from './panel.js';
import { advancePrice, COUNT_S, total } from './price.js';
import { STEPS, storyOf } from './story.js';
import { otherLanguage, render, say, switchLanguage, translatePage } from './words.js';

const EVERY_MS = 500;
const HIDDEN_MS = 5000;
const POLL_MS = 450; // The gateway asks the nodes when a page looks, at most this often, and the next look gets their answers.
const SILENCE_MS = 3000; // Without news for this long, the figures no longer describe the present.

const centre = makePanel('centre', 'n1', flip);
const ring = makePanel('ring', '', flip);
const both = [centre, ring];
export const networks = { centre, ring };

const lesson = {
    centre,
    ring,
    step: 'computer',
    silent: true, // The source does not answer.
    wasSplit: false, // During this step, a network partition has made the decentralised lists disagree.
    onward: '', // The page that follows the lesson.
    trouble: '', // Why the centralised cluster did not start.
    refusal: '', // Why the last action failed.
    busy: 0, // The number of unfinished actions.
};
let source = null;
let clock = 0; // The source's time of the last news.
let queue = Promise.resolve();
let onNext = null;

const viewOf = (step) => (['computer', 'link'].includes(step) ? 'requests' : step);
const shownStep = () => (document.body.dataset.tour ? 'computer' : lesson.step); // The guided tour borrows the drawings of this step.
const stepInAddress = () => STEPS.find((step, i) => location.hash === `#step=${i + 1}`) ?? STEPS[0];
const retried = (request) => persist(request, () => say('retrying'));

// ---- actions ----

// Returns the reason if the order fails.
async function attempt(network, what, nodes) {
    for (;;) {
        const answer = await retried(() => source.order(network.id, what, nodes));
        if (answer.status !== 'overloaded') return answer.exit === 0 ? '' : valueText(answer.text) || answer.message;
        await sleep(EVERY_MS); // Another page's order is still running.
    }
}

async function order(network, what, nodes) {
    lesson.refusal = await attempt(network, what, nodes) || lesson.refusal;
}

// Actions run in turn, so that each one sees the effect of the previous one.
function enqueue(work, afterwards = () => {}) {
    lesson.busy++;
    lesson.refusal = '';
    draw();
    queue = queue.then(async () => {
        await work();
        for (let looks = 0; looks < 2; looks++) {
            await sleep(POLL_MS);
            await look();
            draw();
        }
        afterwards();
        if (--lesson.busy === 0) both.forEach((network) => network.switching.clear());
        draw();
    });
}

function flip(network, name) {
    if (network.switching.has(name) || !network.known) return;
    const what = { runs: 'kill', hangs: 'resume' }[network.is[name]] ?? 'start';
    network.switching.add(name);
    enqueue(() => order(network, what, name.slice(1)));
}

async function mend(network) {
    if (!network.known) return;
    const mayHaveFaults = hasInjectedFaults(network) || inState(network, 'hangs').length > 0; // A paused node has not reported its faults.
    for (const [what, names] of repairOrders(network, mayHaveFaults)) await order(network, what, numbersOf(names) || undefined);
}

const inBoth = (work, afterwards) => enqueue(() => Promise.all(both.map(work)), afterwards);

// The field offers an address that differs from the stored ones, so that the change is visible.
function suggestAddress() {
    const taken = both.flatMap((network) => [network.change?.octet, ...Object.values(network.octets)]);
    let octet = ring.change?.octet ?? 77;
    while (taken.includes(octet)) octet = (octet % 254) + 1;
    byId('octet').value = octet;
}

// An order can fail because its computer has just left the cluster, which then needs no repair.
const repair = () => inBoth(mend, () => { if (both.every(isWhole)) lesson.refusal = ''; });

function forgetStep() {
    lesson.wasSplit = false;
    for (const network of both) network.beginStep();
}

// Every step begins with healthy clusters, so the steps work in any order. A reload only shows what is there.
function followAddress() {
    Object.assign(lesson, { step: stepInAddress(), refusal: '' });
    forgetStep();
    suggestAddress();
    scrollTo(0, 0);
    if (lesson.busy || !both.every(isWhole)) repair();
    else draw();
}

const ACTIONS = {
    flip: (id, name) => flip(networks[id], name),
    repair,
    cut: (names) => inBoth((network) => order(network, 'partition', cutAround(network, names))),
    failBoth: (name) => inBoth((network) => order(network, 'kill', numbersOf([name]))),
    startCentre: (how) => enqueue(async () => { lesson.trouble = await attempt(centre, how); }),
    changeAddress() {
        if (lesson.busy || !both.every(({ known }) => known) || !byId('octet').reportValidity()) return;
        const octet = byId('octet').valueAsNumber;
        for (const network of both) network.change = { octet, askedAt: Date.now(), whole: isWhole(network) };
        enqueue(async () => {
            await look(octet);
            suggestAddress();
        });
    },
    enter(step) {
        if (step !== lesson.step) history.pushState(null, '', `#step=${STEPS.indexOf(step) + 1}`);
        followAddress();
    },
    leave: () => byId(`to-${lesson.onward}`).firstChild.click(),
};

// ---- drawing ----

function showButton(id, needed) {
    if (!needed && document.activeElement === byId(id)) byId('next').focus();
    byId(id).hidden = !needed;
    waits(byId(id), lesson.busy > 0);
}

function drawStory(step) {
    const { happened, detail, next, offersRepair, offersChange } = storyOf({ ...lesson, step });
    const [first, second] = [happened, detail].map((sentences) => sentences.map(render).join(' '));
    if (byId('say').textContent !== `${first} ${second}`) byId('say').replaceChildren(html('b', {}, first), ` ${second}`);
    onNext = () => {
        if (next.action !== 'enter') byId('networks').scrollIntoView({ block: 'nearest' }); // A phone has no room for the heading as well.
        ACTIONS[next.action](...next.operands);
    };
    setText(byId('next'), next ? render(next.label) : say('wait'));
    waits(byId('next'), !next);
    showButton('repair', offersRepair);
    showButton('again', offersChange);
}

function draw() {
    const shown = shownStep();
    const view = viewOf(shown);
    byId('beside').dataset.view = view;
    setText(byId('title'), say(`${shown}Title`));
    setText(byId('intro'), say(`${shown}Intro`));
    setText(byId('period'), say('legendPrice', COUNT_S));
    document.title = `${say(`${shown}Title`)} · Gureum`;
    for (const step of STEPS) byId(`step-${step}`).setAttribute('aria-current', step === shown ? 'step' : 'false');
    const largestRate = Math.max(1, ...both.flatMap(({ price }) => [price.quiet, price.failure].filter(Boolean).map(total)));
    for (const network of both) network.draw(view, largestRate);
    drawStory(shown);
}

function translate(pages) {
    const labels = { name: say('site'), ...Object.fromEntries(ALL_PAGES.map((page) => [page, say(page)])) };
    byId('site').replaceChildren(navigation({ current: 'lesson', pages, labels }));
    byId('language').lang = otherLanguage();
    translatePage();
    draw();
}

function fallSilent() {
    lesson.silent = true;
    for (const network of both) network.known = false;
    draw();
}

async function look(octet = 0) {
    const timer = setTimeout(fallSilent, SILENCE_MS);
    const news = await retried(() => source.look(clock, octet));
    clearTimeout(timer);
    clock = news.clock;
    if (lesson.silent) Object.assign(lesson, { silent: false, trouble: '', refusal: '' }); // These concerned clusters that may be gone.
    for (const network of both) network.update(news[network.id], viewOf(shownStep()));
    if (!centre.known) forgetStep(); // A new centralised cluster has none of what this step has seen.
    lesson.wasSplit ||= !lesson.busy && ring.cut !== '' && differentLists(ring) > 1;
    if (lesson.step !== 'price') return;
    const calm = both.every((network) => network.known && network.settled && isWhole(network));
    for (const network of both) network.price = advancePrice(network, { ...news[network.id], clock }, calm);
}

// `page` has the key of the text that names the `source`, the `pages` of the navigation, and the summary's `leads`: a link or a button
// for each further page, by the key of its name. The lesson ends at the first lead.
export async function start(clusters, page) {
    source = clusters;
    [lesson.onward] = Object.keys(page.leads);
    byId('beside').replaceChildren(layout(both.map((network) => network.element), page));
    byId('next').addEventListener('click', onPress(() => onNext()));
    byId('repair').addEventListener('click', onPress(repair));
    byId('again').addEventListener('click', onPress(ACTIONS.changeAddress));
    byId('octet').addEventListener('keydown', ({ key }) => key === 'Enter' && ACTIONS.changeAddress());
    for (const step of STEPS) byId(`step-${step}`).addEventListener('click', () => ACTIONS.enter(step));
    byId('language').addEventListener('click', () => {
        switchLanguage();
        translate(page.pages);
    });
    globalThis.addEventListener('popstate', followAddress);
    lesson.step = stepInAddress();
    translate(page.pages);
    byId('beside').hidden = false;
    await look();
    suggestAddress();
    for (;;) {
        draw();
        if (!centre.known && !lesson.trouble && !lesson.busy) ACTIONS.startCentre('centre');
        await sleep(document.hidden ? HIDDEN_MS : EVERY_MS);
        await look();
    }
}
