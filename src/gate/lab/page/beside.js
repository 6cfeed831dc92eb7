// The lesson "What if a computer fails?": a centralised and a decentralised cluster under the same load. One sentence says what
// just happened, and one button does what comes next.
//
// The clusters come from a source, which is the gateway (main.js) or a simulation (src/course/lesson/page/simulation.js):
//   look(after)                    resolves to the answer of POST /beside
//   order(cluster, order, nodes)   resolves to the answer of POST /lab; the cluster is 'centre' or 'ring'
import { byId, html, onPress, persist, setText, sleep, valueText, waits } from './api.js';
import { layout } from './layout.js';
import { halvesOf, makeNetwork } from './network.js';
import { advanceCount } from './price.js';
import { STEPS, storyOf } from './story.js';
import { otherLanguage, say, switchLanguage, translatePage } from './words.js';

const EVERY_MS = 500;
const HIDDEN_MS = 5000;
const STATE_AGE_MS = 300; // The gateway's state of a cluster can be this old.

const centre = makeNetwork('centre', 'n1', flip);
const ring = makeNetwork('ring', '', flip);
const both = [centre, ring];
export const networks = { centre, ring };

const lesson = {
    centre,
    ring,
    step: 'host',
    count: null, // See price.js.
    trouble: '', // Why the centralised cluster did not start.
    refusal: '', // Why the last action failed.
    busy: 0, // The number of unfinished actions.
};
let source = null;
let clock = 0; // The source's time of the last news.
let queue = Promise.resolve();
let onNext = null;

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
    if (!network.cut) lesson.step = 'host';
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

const ACTIONS = {
    flip,
    repair: () => enqueue(() => Promise.all(both.map(mend))),
    cut: () => enqueue(() => Promise.all(both.map(async (network) => {
        await mend(network);
        await order(network, 'partition', halvesOf(network.is));
    }))),
    startCentre: (how) => enqueue(async () => { lesson.trouble = await attempt(centre, how); }),
    // Every step begins with healthy clusters, so the steps work in any order.
    enter(step) {
        lesson.step = step;
        lesson.count = null;
        ACTIONS.repair();
    },
    conclude() {
        byId('conclusion').scrollIntoView();
        byId('conclusion').firstChild.focus({ preventScroll: true });
    },
};

// ---- drawing ----

function drawStory() {
    const [happened, explanation, label, action, ...operands] = storyOf(lesson);
    const detail = lesson.refusal ? say('refused', lesson.refusal) : explanation;
    if (byId('say').textContent !== `${happened} ${detail}`) byId('say').replaceChildren(html('b', {}, happened), ` ${detail}`);
    onNext = () => ACTIONS[action](...operands);
    setText(byId('next'), label ?? say('wait'));
    waits(byId('next'), !action || lesson.busy > 0);
    const needless = action === 'repair' || both.every((network) => network.whole());
    if (needless && document.activeElement === byId('repair')) byId('next').focus();
    byId('repair').hidden = needless;
    waits(byId('repair'), lesson.busy > 0);
}

function draw() {
    if (document.body.dataset.tour) lesson.step = 'host'; // The guided tour borrows the drawings of this step.
    const view = ['price', 'growth'].includes(lesson.step) ? lesson.step : 'requests';
    byId('beside').dataset.view = view;
    byId('language').lang = otherLanguage();
    for (const step of STEPS) byId(`step-${step}`).setAttribute('aria-current', step === lesson.step ? 'step' : 'false');
    for (const network of both) network.draw(view, lesson.count);
    drawStory();
}

async function look() {
    const news = await retried(() => source.look(clock));
    clock = news.clock;
    for (const network of both) network.update(news[network.id]);
    // A recovery causes extra messages, which are no part of the standing price.
    const calm = both.every((network) => network.founded && network.whole() && network.settled());
    lesson.count = lesson.step === 'price' && calm ? advanceCount(lesson.count, news) : null;
}

// `page` has the key of the introduction (`intro`), a link for the header (`shortcut`), the addresses of further pages (`links`),
// and any further `buttons`.
export async function start(clusters, page) {
    source = clusters;
    byId('beside').replaceChildren(...layout(both.map((network) => network.element), page));
    byId('next').addEventListener('click', onPress(() => onNext()));
    byId('repair').addEventListener('click', onPress(ACTIONS.repair));
    for (const step of STEPS) byId(`step-${step}`).addEventListener('click', () => ACTIONS.enter(step));
    byId('language').addEventListener('click', () => {
        switchLanguage();
        draw();
    });
    translatePage();
    draw();
    byId('beside').hidden = false;
    for (;;) {
        await look();
        draw();
        if (!centre.founded && !lesson.trouble && !lesson.busy) ACTIONS.startCentre('centre');
        await sleep(document.hidden ? HIDDEN_MS : EVERY_MS);
    }
}
