// The lesson "What if a computer fails?": a centralised and a decentralised cluster under the same load. One sentence says what
// just happened, and one button does what comes next.
//
// The clusters come from a source, which is the gateway (main.js) or a simulation (src/course/lesson/page/simulation.js):
//   look(after, octet)             resolves to the answer of POST /beside
//   order(cluster, order, nodes)   resolves to the answer of POST /lab; the cluster is 'centre' or 'ring'
import { byId, html, onPress, persist, setText, sleep, valueText, waits } from './api.js';
import { layout } from './layout.js';
import { ALL_PAGES, navigation } from './navigation.js';
import { halvesOf, victimOf } from './network.js';
import { makePanel } from './panel.js';
import { advancePrice, COUNT_S, KINDS, total } from './price.js';
import { STEPS, storyOf } from './story.js';
import { otherLanguage, say, switchLanguage, translatePage } from './words.js';

const EVERY_MS = 500;
const HIDDEN_MS = 5000;
const STATE_AGE_MS = 300; // The gateway's state of a cluster can be this old.

const centre = makePanel('centre', 'n1', flip);
const ring = makePanel('ring', '', flip);
const both = [centre, ring];
export const networks = { centre, ring };

const lesson = {
    centre,
    ring,
    step: 'computer',
    lastAction: '', // The latest action of the main button.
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
function enqueue(work) {
    lesson.busy++;
    lesson.refusal = '';
    draw();
    queue = queue.then(async () => {
        await work();
        await sleep(STATE_AGE_MS);
        await look();
        if (--lesson.busy === 0) both.forEach((network) => network.switching.clear());
        draw();
    });
}

function flip(network, name) {
    if (network.switching.has(name) || !network.founded) return;
    const what = { runs: 'kill', hangs: 'resume' }[network.is[name]] ?? 'start';
    if (!network.cut && lesson.step === 'link') lesson.step = 'computer';
    network.switching.add(name);
    enqueue(() => order(network, what, name.slice(1)));
}

async function mend(network) {
    const numbers = (state) => Object.keys(network.is).filter((name) => network.is[name] === state).map((name) => name.slice(1)).join();
    if (!network.founded) return;
    if (numbers('hangs')) await order(network, 'resume', numbers('hangs'));
    if (numbers('off')) await order(network, 'start', numbers('off'));
    if (network.cut) await order(network, 'heal');
}

// Repairs both clusters, and then gives each the order for the nodes that `nodesOf` chooses.
const failBoth = (what, nodesOf) => enqueue(() => Promise.all(both.map(async (network) => {
    await mend(network);
    await order(network, what, nodesOf(network));
})));

function isolation(network) {
    const victim = victimOf(network);
    return `${victim}/${Object.keys(network.is).filter((name) => name !== victim)}`.replaceAll('n', '');
}

// The field offers an address that differs from the stored ones, so that the change is visible.
function suggestAddress() {
    const taken = both.flatMap((network) => [network.change?.octet, ...Object.values(network.octets)]);
    let octet = ring.change?.octet ?? 77;
    while (taken.includes(octet)) octet = (octet % 254) + 1;
    byId('octet').value = octet;
}

const repair = () => enqueue(() => Promise.all(both.map(mend)));

const ACTIONS = {
    flip,
    repair,
    mend: repair,
    cut: () => failBoth('partition', (network) => halvesOf(network.is)),
    isolate: () => failBoth('partition', isolation),
    failBoth: () => failBoth('kill', (network) => victimOf(network).slice(1)),
    startCentre: (how) => enqueue(async () => { lesson.trouble = await attempt(centre, how); }),
    changeAddress() {
        if (!byId('octet').reportValidity()) return;
        const octet = byId('octet').valueAsNumber;
        for (const network of both) network.change = { octet, askedAt: Date.now(), whole: network.whole() };
        enqueue(async () => {
            await look(octet);
            suggestAddress();
        });
    },
    // Every step begins with healthy clusters, so the steps work in any order.
    enter(step) {
        Object.assign(lesson, { step, lastAction: '' });
        for (const network of both) network.beginStep();
        suggestAddress();
        repair();
    },
    leave: () => byId(`to-${lesson.onward}`).firstChild.click(),
};

// ---- drawing ----

function showButton(id, needed) {
    if (!needed && document.activeElement === byId(id)) byId('next').focus();
    byId(id).hidden = !needed;
    waits(byId(id), lesson.busy > 0);
}

function drawStory() {
    const [happened, explanation, label, action, ...operands] = storyOf(lesson);
    const detail = lesson.refusal ? say('refused', lesson.refusal) : explanation;
    if (byId('say').textContent !== `${happened} ${detail}`) byId('say').replaceChildren(html('b', {}, happened), ` ${detail}`);
    onNext = () => {
        lesson.lastAction = action;
        ACTIONS[action](...operands);
    };
    setText(byId('next'), label ?? say('wait'));
    waits(byId('next'), !action || lesson.busy > 0);
    showButton('repair', viewOf(lesson.step) === 'requests' && action !== 'repair' && !both.every((network) => network.whole()));
    showButton('again', lesson.step === 'address' && action === 'enter');
}

function draw() {
    if (document.body.dataset.tour) lesson.step = 'computer'; // The guided tour borrows the drawings of this step.
    const view = viewOf(lesson.step);
    byId('beside').dataset.view = view;
    setText(byId('title'), say(`${lesson.step}Title`));
    setText(byId('intro'), say(`${lesson.step}Intro`));
    setText(byId('period'), say('legendPrice', COUNT_S));
    document.title = `${say(`${lesson.step}Title`)} · Gureum`;
    for (const step of STEPS) byId(`step-${step}`).setAttribute('aria-current', step === lesson.step ? 'step' : 'false');
    const largestRate = Math.max(1, ...both.flatMap(({ price }) => [price.quiet, price.failure].filter(Boolean).map(total)));
    for (const network of both) network.draw(view, largestRate);
    drawStory();
}

function translate(pages) {
    const labels = { name: say('site'), ...Object.fromEntries(ALL_PAGES.map((page) => [page, say(page)])) };
    byId('site').replaceChildren(navigation({ current: 'lesson', pages, labels }));
    byId('language').lang = otherLanguage();
    translatePage();
    draw();
}

async function look(octet = 0) {
    const news = await retried(() => source.look(clock, octet));
    clock = news.clock;
    for (const network of both) network.update(news[network.id], viewOf(lesson.step));
    if (lesson.step !== 'price') return;
    const calm = both.every((network) => network.founded && network.whole() && network.settled());
    for (const network of both) network.price = advancePrice(network.price, KINDS[network.id], { ...news[network.id], clock }, calm);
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
    byId('octet').addEventListener('keydown', ({ key }) => key === 'Enter' && !lesson.busy && ACTIONS.changeAddress());
    for (const step of STEPS) byId(`step-${step}`).addEventListener('click', () => ACTIONS.enter(step));
    byId('language').addEventListener('click', () => {
        switchLanguage();
        translate(page.pages);
    });
    translate(page.pages);
    byId('beside').hidden = false;
    for (;;) {
        await look();
        draw();
        if (!centre.founded && !lesson.trouble && !lesson.busy) ACTIONS.startCentre('centre');
        await sleep(document.hidden ? HIDDEN_MS : EVERY_MS);
    }
}
