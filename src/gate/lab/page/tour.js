// The first six exercises of the class (scripts/labs.md), as they are done in this page.
import { byId, html } from './api.js';

const EXERCISES = [
    {
        title: 'The managing host fails',
        steps: ['Go to the top of the page that scripts/cluster.sh up names: two networks get the same requests.', 'Switch off the centre of the left one.', 'Switch it on again after ten seconds, and switch off n1 of the right one.'],
        look: 'how much is answered, and the bars of the last minute.',
        ask: 'which of the five could you switch off in the right network to get the picture of the left one?',
    },
    {
        title: 'Who noticed?',
        steps: ['Open “Who sees whom how” below the ring.', 'Choose n3 and kill it. Put a key at once: it works before any node has noticed.', 'Pause n4: a node that hangs is worse than a dead one. Resume it.'],
        look: 'the columns, each one node’s word on all. They turn to ?, suspect, and later to ✕, dead: the first that suspects one tells the others.',
        ask: 'why does a node first suspect, and only then say dead?',
    },
    {
        title: 'Where is my data?',
        steps: ['Type course/53 as the key, any value, and put it. Its homes light up.', 'Put it through another node: the homes are the same.', 'Kill one of the homes, and put another value.', 'Start the home again, and watch what it has.'],
        look: 'the dashed line of the last put: to the node that keeps the value for the home that is away.',
        ask: 'which node decided which one stands in?',
    },
    {
        title: 'Two halves',
        steps: ['Draw a line through the ring, with n1 and n2 on one side.', 'Put the key city through n1, with the value Seoul, and through n4 with Busan. Get it through both.', 'Heal the network, and get it once more.', 'Do it again with “strict”.'],
        look: 'which puts are taken, and what is read when the line is mended.',
        ask: 'for which data would you choose which?',
    },
    {
        title: 'Growing under load',
        steps: ['Start the requests.', 'Add a node, and another one. Each takes over its share of the ring.', 'Choose n6, and let it leave the ring.'],
        look: 'the arcs: one fifth, then one seventh; and whether a request fails while rows move.',
        ask: 'how many keys would move if a key lived on node hash(key) mod n?',
    },
    {
        title: 'The price',
        steps: ['Stop the requests, and wait ten seconds.', 'Read below how much the nodes say to each other, with nothing to do.', 'Compare it with a centre: scripts/cluster.sh contrast measures both, in under ten minutes.'],
        look: 'the rows of that table in which the centre wins.',
        ask: 'at what size, and for what use, would you take the centre?',
        price: true,
    },
];

let at = 0;

function draw() {
    const it = EXERCISES[at];
    const go = (to) => () => {
        at = to;
        draw();
        byId('tour').querySelector('h2').focus();
    };
    byId('tour').replaceChildren(
        html('h2', { tabindex: -1 }, `${at + 1} of ${EXERCISES.length}: ${it.title}`),
        html('ol', {}, ...it.steps.map((step) => html('li', {}, step))),
        ...(it.price ? [html('p', { id: 'price', role: 'status' })] : []),
        html('p', {}, html('b', {}, 'Look for: '), it.look),
        html('p', {}, html('b', {}, 'Ask: '), it.ask),
        html('div', { class: 'buttons' },
            html('button', { type: 'button', disabled: at === 0, onclick: go(at - 1) }, 'Back'),
            html('button', { type: 'button', class: 'main', disabled: at === EXERCISES.length - 1, onclick: go(at + 1) }, 'Next')),
    );
}

export function drawPrice(view) {
    const price = byId('price');
    if (price) price.textContent = `Now: ${Math.round(view.gossip_bytes_per_s / Math.max(view.nodes.length, 1))} bytes a second and node, to know who is there.`;
}

byId('tour-button').addEventListener('click', (event) => {
    const open = byId('tour').hidden;
    byId('tour').hidden = !open;
    event.currentTarget.setAttribute('aria-expanded', open);
    if (open) draw();
});
