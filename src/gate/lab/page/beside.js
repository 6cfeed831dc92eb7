// The first page: a network with a centre and one without, both real, under the same load. One sentence says what just
// happened and what to try next, and one button does it.
import { byId, html, onPress, post, setText, valueText, waits } from './api.js';
import { halvesOf, makeNetwork, percent } from './network.js';

const EVERY_MS = 500;
const HIDDEN_MS = 5000;
const MISSES = 4; // answers in a row that did not come

const centre = makeNetwork('With a centre', 'n1', flip);
const ring = makeNetwork('Without a centre', '', flip);
const both = [centre, ring];
export const networks = { centre, ring };

let clock = 0; // of the gate: ways after this are new
let trouble = ''; // why there is no network with a centre
const tried = { centre: false, cut: false }; // what the reader has seen
let next = null; // what the button does
let busy = 0;

const order = (network, words) => post(`lab?${new URLSearchParams({ ...words, ...(network === centre ? { of: 'centre' } : {}) })}`);

// ---- what can be done ----

async function doing(work) {
    busy++;
    tell();
    try {
        await work();
    } catch {
        // the gate is away, which the next beat notices
    }
    busy--;
    await look();
}

function flip(network, name) {
    if (network.switching.has(name) || !network.founded) return;
    const what = { runs: 'kill', hangs: 'resume' }[network.is[name]] ?? 'start';
    network.switching.add(name);
    network.redraw();
    doing(async () => {
        let answer = await order(network, { order: what, nodes: name.slice(1) });
        for (let i = 0; answer.status === 'overloaded' && i < 100; i++) { // another order is under way
            await new Promise((resolve) => setTimeout(resolve, 100));
            answer = await order(network, { order: what, nodes: name.slice(1) });
        }
        network.switching.delete(name);
    });
}

async function mend(network) {
    const numbers = (state) => Object.keys(network.is).filter((name) => network.is[name] === state).map((name) => name.slice(1)).join();
    if (numbers('hangs')) await order(network, { order: 'resume', nodes: numbers('hangs') });
    if (numbers('off')) await order(network, { order: 'start', nodes: numbers('off') });
    if (network.cut) await order(network, { order: 'heal' });
}

const allOn = () => doing(() => Promise.all(both.map(mend)));

const cutBoth = () => doing(async () => {
    await Promise.all(both.map(mend));
    await Promise.all(both.map((network) => order(network, { order: 'partition', nodes: halvesOf(network.is) })));
    tried.cut = true;
});

const startCentre = (anyway) => doing(async () => {
    const answer = await post(`lab?${new URLSearchParams({ order: anyway ? 'centre-anyway' : 'centre', of: 'centre' })}`);
    trouble = answer.exit === 0 ? '' : valueText(answer.text) || answer.message;
});

// ---- the sentence ----

const names = (list) => (list.length > 1 ? `${list.slice(0, -1).join(', ')} and ${list.at(-1)}` : list[0]);
const areOff = (list) => `${names(list)} ${list.length > 1 ? 'are' : 'is'} off`;

// What happened to a network, and what the figures say became of its requests, as soon as they know.
function outcome(network, cause, question) {
    const share = network.answered;
    if (share === null || !network.settled()) return [`${cause}.`, 'Watch the requests.'];
    const fate = { 0: 'no request is answered', 1: 'every request is answered' }[share] ?? `${percent(share)} of requests are answered`;
    return [`${cause}, and ${fate}.`, question];
}

// The lesson partitions both clusters alike. A partition from the command line or from the view inside affects only one.
function partitionStory() {
    if (centre.cut && ring.cut) return ['The network is cut in two.', 'With a centre, one half gets no answers. Without a centre, both halves keep working, but some reads are stale.', 'Join the halves', allOn];
    const [network, which] = ring.cut ? [ring, 'without'] : [centre, 'with'];
    const other = centre.cut && ring.cut ? 'The other cluster is partitioned too.' : 'The network of the other cluster is whole.';
    return [...outcome(network, `The cluster ${which} a centre is partitioned`, other), 'Heal the network', allOn];
}

// What is true, most important first: [what happened, what to try, the button, what it does].
function story() {
    const [left, right] = both.map((network) => network.off());
    const victim = ['n2', 'n4', 'n5', 'n3', 'n1'].find((name) => ring.is[name] === 'runs');
    const offRight = [`Switch off ${victim}`, () => flip(ring, victim)];
    const offCentre = ['Switch off the centre', () => flip(centre, centre.hub)];
    const cut = ['Cut the network in two', cutBoth];
    const allBack = ['Switch all on', allOn];
    if (!centre.founded && trouble.includes('little memory')) return ['Little memory is left on this computer.', 'The cluster with a centre needs about 150 MB more.', 'Start it', () => startCentre(true)];
    if (!centre.founded && trouble) return ['The cluster with a centre did not start.', trouble, 'Try again', () => startCentre(false)];
    if (!centre.founded) return ['The cluster with a centre is starting.', 'This takes a few seconds.'];
    if (centre.cut || ring.cut) return partitionStory();
    if (right.length > 2) return [...outcome(ring, areOff(right), 'Each key has three replicas. With this many computers off, some keys may have no replica left.'), ...allBack];
    if (left.includes(centre.hub)) {
        tried.centre = true;
        if (!right.length) return [...outcome(centre, `The centre is off${left.length > 1 ? '' : ', the others are on'}`, 'Does the other cluster have a single point of failure?'), ...offRight];
        if (right.length === 1) return [...outcome(ring, areOff(right), 'Each key has three replicas. Switch off one more computer.'), ...offRight];
        return [...outcome(ring, areOff(right), 'No computer is special here. What if the network itself breaks?'), ...cut];
    }
    if (right.length) return [...outcome(ring, areOff(right), 'Is there a computer that stops a whole cluster?'), ...offCentre];
    if (left.length) return [...outcome(centre, areOff(left), 'Now try the computer in the middle.'), ...offCentre];
    if (tried.cut) return ['The network is healed.', 'The two halves exchange the writes that they missed. How does that work?', 'Look inside', lookInside];
    if (tried.centre) return [...outcome(centre, 'All computers are on', 'What if the network itself breaks?'), ...cut];
    return [...outcome(centre, 'All computers are on', 'Which of them can stop a whole cluster?'), ...offCentre];
}

function lookInside() {
    byId('inside').open = true;
    byId('inside').scrollIntoView({ behavior: 'smooth' });
    byId('inside').querySelector('summary').focus({ preventScroll: true });
}

function tell() {
    const [happened, ask, text, deed] = story();
    const focused = document.activeElement;
    if (byId('say').textContent !== `${happened} ${ask}`) byId('say').replaceChildren(html('b', {}, happened), ` ${ask}`);
    next = deed;
    setText(byId('next'), text ?? 'Please wait …');
    waits(byId('next'), !deed || busy > 0);
    const whole = both.every((network) => !network.cut && !network.off().length);
    byId('all-on').classList.toggle('idle', whole);
    waits(byId('all-on'), whole || busy > 0);
    byId('all-on').hidden = deed === allOn;
    byId('cut').hidden = deed === cutBoth || both.some((network) => network.cut);
    waits(byId('cut'), !centre.founded || busy > 0);
    if (focused?.type === 'button' && !focused.offsetParent) byId('next').focus(); // it is not shown any more
}

// ---- the beat ----

async function look() {
    const news = await post(`beside?after=${clock}`);
    if (news.ring.has_datacenters) location.reload(); // The gateway now offers the view of the data centres instead.
    clock = news.clock;
    centre.draw(news.centre);
    ring.draw(news.ring);
    tell();
}

// `gone` is called when the gate does not answer any more, and when it does again.
export async function start(gone) {
    let misses = 0;
    byId('networks').append(centre.element, ring.element);
    byId('next').addEventListener('click', onPress(() => next()));
    byId('all-on').addEventListener('click', onPress(allOn));
    byId('cut').addEventListener('click', onPress(cutBoth));
    byId('beside').hidden = false;
    for (;;) {
        try {
            await look();
            if (!centre.founded && !trouble && !busy) startCentre(false);
            if (misses >= MISSES) gone(false);
            misses = 0;
        } catch {
            if (++misses === MISSES) gone(true);
        }
        await new Promise((resolve) => setTimeout(resolve, document.hidden ? HIDDEN_MS : EVERY_MS));
    }
}
