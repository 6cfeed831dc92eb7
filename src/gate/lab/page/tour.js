// The first six exercises of the class (docs/course/labs.md), as they are done in this page.
import { byId, html } from './api.js';

const EXERCISES = [
    {
        title: 'The managing host fails',
        steps: ['Open the page whose address scripts/cluster.sh up prints. At its top, two clusters receive the same requests.', 'Switch off the centre of the left cluster.', 'Switch it on again after ten seconds, and switch off n1 in the right cluster.'],
        look: 'the percentage of answered requests, and the bars for the last minute.',
        ask: 'is there any node in the right cluster whose failure has the same effect as losing the centre?',
    },
    {
        title: 'Who noticed?',
        steps: ['Open “Each node’s view of the others” below the ring.', 'Choose n3 and kill it. Put a key immediately: the write succeeds before any node has detected the failure.', 'Pause n4. A hung node is worse than a crashed one, because requests to it time out instead of failing at once. Then resume n4.'],
        look: 'the columns. Each shows one node’s view. Entries change to ? (suspect) and then to ✕ (dead) as gossip spreads the news.',
        ask: 'why is a node suspected before it is declared dead?',
    },
    {
        title: 'Where is my data?',
        steps: ['Type course/53 as the key, any value, and put it. Its replicas light up.', 'Put it through another coordinator: the replicas are the same.', 'Kill one of the replicas, and put another value.', 'Bring that replica back, and watch its value.'],
        look: 'the dashed line of the last put. It leads to the fallback node, which stores a hint for the replica that is down (hinted handoff).',
        ask: 'which node chose the fallback?',
    },
    {
        title: 'Two halves',
        steps: ['Draw a line through the ring, with n1 and n2 on one side.', 'Put the key city through n1, with the value Seoul, and through n4 with Busan. Get it through both.', 'Heal the network, and get it once more.', 'Repeat these steps with “strict quorum” selected.'],
        look: 'which puts succeed, and which value wins after the network has healed.',
        ask: 'for which data would you choose a sloppy quorum, and for which a strict one?',
    },
    {
        title: 'Growing under load',
        steps: ['Start the requests.', 'Add two nodes. Each streams its share of the ring from the others.', 'Choose n6, and decommission it.'],
        look: 'the arcs, which shrink from one fifth to one seventh, and whether any request fails during rebalancing.',
        ask: 'how many keys would move if a key lived on node hash(key) mod n?',
    },
    {
        title: 'The price',
        steps: ['Stop the requests, and wait ten seconds.', 'Read below how much gossip traffic the idle nodes send.', 'Compare with a centralised design: scripts/cluster.sh contrast measures both in about ten minutes.'],
        look: 'the rows of that table in which the centralised design wins.',
        ask: 'at what size, and for what use, would you choose the centralised design?',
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
    if (price) price.textContent = `Now: ${Math.round(view.gossip_bytes_per_s / Math.max(view.nodes.length, 1))} bytes per second per node, for failure detection.`;
}

byId('tour-button').addEventListener('click', (event) => {
    const open = byId('tour').hidden;
    byId('tour').hidden = !open;
    event.currentTarget.setAttribute('aria-expanded', open);
    if (open) draw();
});
