// Orders to the cluster: what happens to nodes and lines, in clusters of cluster.sh on this machine.
import { byId, html, onPress, post, replaceControls, setText, valueText } from './api.js';
import { note } from './load.js';
import { chosenNode, slowLines, truthOf, wordOf } from './ring.js';

let allowed = false;
let busy = false;
let view = { nodes: [], lines: [] };

const numberOf = (name) => name.replace(/^n/, '');
const lineOf = (a, b, delay, loss) => `lab/line?${new URLSearchParams({ a: numberOf(a), b: numberOf(b), delay, loss })}`;

export const mayOrder = () => allowed && !busy;

async function give(path, doing) {
    let said = '';
    busy = true;
    setText(byId('lab-text'), `${doing} …`);
    draw();
    note(doing);
    try {
        const answer = await post(path);
        said = valueText(answer.text) || answer.message || 'done';
    } catch {
        said = 'no answer from the gateway';
    }
    setText(byId('lab-text'), said);
    busy = false;
    draw();
    return said;
}

export const order = (what, nodes, doing) => give(`lab?${new URLSearchParams(nodes ? { order: what, nodes } : { order: what })}`, doing);

// One that hangs goes on; one that has ended is started.
async function bringBack(name) {
    const said = await order('resume', numberOf(name), `resume ${name}`);
    if (said.includes('not running')) await order('start', numberOf(name), `start ${name}`);
}

// A cut, and all lines that are slow.
async function heal() {
    const pairs = new Set(slowLines(view).map(({ from, to }) => [from, to].sort().join()));
    for (const pair of pairs) {
        const [a, b] = pair.split(',');
        await give(lineOf(a, b, 0, 0), `link ${a}–${b} restored`);
    }
    await order('heal', '', 'network healed');
}

// The nodes that are ticked, and the rest.
byId('cut-form').addEventListener('submit', (event) => {
    event.preventDefault();
    const ticked = [...byId('cut-nodes').querySelectorAll(':checked')].map((box) => box.value);
    const rest = view.nodes.map((node) => node.name).filter((name) => !ticked.includes(name));
    if (ticked.length && rest.length) cut([ticked, rest]);
    else setText(byId('lab-text'), 'Select at least one node, but not all of them.');
});

export function cut(groups) {
    const text = groups.map((group) => group.join(' ')).join(' | ');
    return order('partition', groups.map((group) => group.map(numberOf).join(',')).join('/'), `network partition: ${text}`);
}

// What can be done to a node depends on what is true, not on what the others think.
const runs = (node) => view.lab?.is[node.name] === 'runs';
const DEEDS = [
    ['kill', 'Kill', runs],
    ['pause', 'Pause', runs],
    ['stop', 'Stop', runs],
    ['back', 'Bring back', (node) => !runs(node)],
    ['leave', 'Decommission', (node) => runs(node) && node.ring === 'normal'],
    ['remove', 'Remove permanently', (node) => !runs(node) && node.state === 'dead'],
];

function drawNode(node) {
    const truth = truthOf(node.name, view);
    const facts = [truth && `${node.name} ${truth === 'runs' ? 'is running' : `is ${truth}`}`, `${truth ? 'the other nodes see it as' : `${node.name} is`} ${wordOf(node)}`,
        `${(node.share * 100).toFixed(1)} % of all replicas`, node.rows === undefined ? '' : `${node.rows.toLocaleString()} rows`,
        node.hints_waiting ? `${node.hints_waiting} ${node.hints_waiting === 1 ? 'hint' : 'hints'} for other nodes` : '',
        node.partitions_total ? `${node.partitions_done} of ${node.partitions_total} partitions streamed` : ''];
    setText(byId('node-title'), node.name);
    setText(byId('node-text'), `${facts.filter(Boolean).join(', ')}.`);
}

function drawNoNode() {
    setText(byId('node-title'), 'Node');
    setText(byId('node-text'), 'Choose a node in the ring.');
}

// What cannot be undone is asked about first.
function deed(id, name) {
    if (id === 'back') bringBack(name);
    else if (id !== 'remove' || confirm(`Remove ${name} permanently? The other nodes will re-replicate its keys, and it cannot rejoin with its data.`)) order(id, numberOf(name), `${id} ${name}`);
}

function button(id, text, action) {
    return html('button', { type: 'button', 'data-order': id, 'aria-disabled': String(busy), onclick: onPress(action) }, text);
}

let buttons = '';

export function draw(next = view) {
    view = next;
    const name = chosenNode();
    const node = view.nodes.find((it) => it.name === name);
    const deeds = node && allowed ? DEEDS.filter(([, , may]) => may(node)) : [];
    const state = JSON.stringify([name, allowed, busy, deeds.map(([id]) => id), view.nodes.map((it) => it.name)]);
    if (node) drawNode(node);
    else drawNoNode();
    if (state === buttons) return; // else a click could meet a new element
    buttons = state;
    replaceControls(byId('node-buttons'), ...deeds.map(([id, text]) =>
        button(id, `${text}${id === 'leave' || id === 'remove' ? '' : ` ${name}`}`, () => deed(id, name))));
    replaceControls(byId('cluster-buttons'), ...(allowed ? [
        ...(view.datacenters ? [] : [button('add', 'Add a node', () => order('add', '', 'a node joins'))]),
        button('heal', 'Heal the network', heal),
    ] : []));
    const ticked = [...byId('cut-nodes').querySelectorAll(':checked')].map((box) => box.value);
    byId('cut-form').hidden = !allowed;
    replaceControls(byId('cut-nodes'), ...view.nodes.map((it) =>
        html('label', { class: 'check' }, html('input', { type: 'checkbox', value: it.name, checked: ticked.includes(it.name) }), ` ${it.name}`)));
    byId('line-form').hidden = !(allowed && node);
    byId('line-to').replaceChildren(...view.nodes.filter((it) => it.name !== name).map((it) => html('option', {}, it.name)));
}

byId('line-form').addEventListener('submit', (event) => {
    event.preventDefault();
    const [a, b] = [chosenNode(), byId('line-to').value];
    const [delay, loss] = [byId('line-delay').valueAsNumber || 0, byId('line-loss').valueAsNumber || 0];
    give(lineOf(a, b, delay, loss), `${a}–${b}: ${delay} ms, ${loss} % lost`);
});

export function allow(yes) {
    allowed = yes;
    setText(byId('ring-hint'), `Each tick is a virtual node. Choose a node to see its ticks${yes ? ', or to kill or pause it. Drag a line across the ring with the mouse to partition the network' : ''}.`);
    draw();
}
