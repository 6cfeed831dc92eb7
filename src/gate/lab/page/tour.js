// The guided tour: a card at the bottom of the window with one instruction and the button that carries it out. Before each
// step, the tour repairs whatever earlier steps or the user have done to the cluster. steps.js has the steps. Their sentences
// assume that the cluster has only the step's own faults, so any other fault stops the step.
import { byId, html, onPress, post, setText, valueText, waits } from './api.js';
import { repairOrders } from './facts.js';
import * as keys from './keys.js';
import * as load from './load.js';
import { choose, slowLines } from './ring.js';
import { stepsFor } from './steps.js';

const NODES_MIN = 5;
const PATIENCE_MS = 120000;
const LAG_MS = 20000; // until the views show the effect of a command
const STATE_AFTER = { kill: 'off', pause: 'hangs', start: 'runs', resume: 'runs' };
const INTERFERENCE = 'a node or a link has changed, and the tour did not order that';

let view = null;
let ownAddress = ''; // of the node whose gateway serves this page; empty if the page has a gateway of its own
let networks = null; // the two clusters of the first page, if there is one
let current = null; // the run of the step that is shown
let finished = Promise.resolve(); // Resolves when the previous run has given its last command.
let onView = () => {};
let onButton = () => {};

export function attach(about, both) {
    ownAddress = about.beside ? '' : about.node;
    networks = both;
    byId('tour-button').hidden = byId('first-tour-button').hidden = !about.lab;
}

export function observe(next) {
    view = next;
    current?.check();
    onView();
}

const numbersOf = (names) => names.map((name) => (Array.isArray(name) ? numbersOf(name) : name.slice(1))).join(Array.isArray(names[0]) ? '/' : ',');

function offer(text, label, action) {
    setText(byId('tour-text'), text);
    setText(byId('tour-do'), label);
    waits(byId('tour-do'), !action);
    onButton = action;
}

// `ordered` has the state of each node that was a member when the step began, and the network partition.
function hasOnly(ordered) {
    const { links = {}, disturbed = [] } = networks?.ring ?? {};
    const isDisturbed = slowLines(view).length > 0 || Object.values(links).includes('lossy') || disturbed.length > 0;
    return !isDisturbed && view.lab.cut === ordered.cut && Object.entries(ordered.is).every(([name, state]) => view.lab.is[name] === state);
}

// What a step can do. Every method that waits throws once the user has left the step, which ends the step.
function makeRun() {
    const left = new AbortController();
    const abandoned = new Promise((resolve, reject) => { left.signal.onabort = () => reject(left.signal.reason); });
    abandoned.catch(() => {});
    const unlessAbandoned = (start) => (left.signal.aborted ? abandoned : Promise.race([abandoned, new Promise(start)]));
    let ordered = null; // null during the setup
    let isWatching = false; // false while the views may lag behind a command
    const run = {
        abandon: () => left.abort(),
        // Ends the setup.
        begin() {
            ordered = { cut: '', is: Object.fromEntries(run.names().map((name) => [name, 'runs'])) };
            return run.watch();
        },
        async watch() {
            await run.until(() => hasOnly(ordered), LAG_MS, INTERFERENCE);
            isWatching = true;
        },
        end() { isWatching = false; },
        check() {
            if (isWatching && !hasOnly(ordered)) left.abort(new Error(INTERFERENCE));
        },
        networks,
        highlight: choose,
        names: () => view.nodes.map((node) => node.name),
        // The nodes that can fail without taking this page's gateway with them.
        expendable: () => view.nodes.filter((node) => node.addr !== ownAddress).map((node) => node.name),
        // Shows an instruction, and waits until the user presses its button.
        async ask(text, label) {
            await unlessAbandoned((resolve) => offer(text, label, resolve));
            offer(text, 'Please wait …');
        },
        // Waits for a new view for which `holds` is true, and returns that view.
        until: (holds, patienceMs = PATIENCE_MS, complaint = 'the cluster did not reach the expected state') => unlessAbandoned((resolve, reject) => {
            const deadline = Date.now() + patienceMs;
            onView = () => {
                try {
                    if (holds(view)) resolve(view);
                    else if (Date.now() > deadline) reject(new Error(complaint));
                } catch {
                    reject(new Error('the cluster has changed meanwhile'));
                }
            };
        }),
        // Runs a command of cluster.sh. `of` is 'centre' for the centralised cluster.
        async command(order, nodes = [], of = '') {
            const query = new URLSearchParams({ order, ...(nodes.length && { nodes: numbersOf(nodes) }), ...(of && { of }) });
            left.signal.throwIfAborted();
            isWatching = false;
            if (!of) load.note(`${order} ${nodes.flat().join(' ')}`);
            let answer = await post(`lab?${query}`);
            while (answer.status === 'overloaded') { // Another command is still running.
                await run.until(() => true);
                answer = await post(`lab?${query}`);
            }
            if (answer.exit !== 0) throw new Error(valueText(answer.text).trim() || answer.message);
            if (!ordered) return;
            if (!of && order in STATE_AFTER) for (const name of nodes) ordered.is[name] = STATE_AFTER[order];
            if (['partition', 'heal'].includes(order)) ordered.cut = numbersOf(nodes);
            await run.watch();
        },
        report(text) {
            left.signal.throwIfAborted();
            byId('tour-results').append(html('li', {}, text));
            byId('tour-results').scrollTop = byId('tour-results').scrollHeight;
        },
    };
    return run;
}

async function repair(run, cluster, of) {
    for (const [order, names] of repairOrders(cluster, true)) await run.command(order, names, of);
}

const isHealthy = ({ phase, nodes }) => phase === 'stable' && nodes.every((node) =>
    node.ring === 'normal' && Object.values(node.seen_by).filter((state) => state === 'alive').length === nodes.length - 1);

async function setUp(run, step) {
    await keys.locate('');
    choose('');
    byId('views').open = step.panel === 'views';
    await load.setRate(0);
    // The first view can have been requested before the previous step's last command ended.
    await run.until(() => true);
    await run.until(() => true);
    if (view.hub) throw new Error('the tour needs a cluster without a hub, such as the default local cluster');
    if (view.nodes.length < NODES_MIN) throw new Error(`the tour needs ${NODES_MIN} nodes; close it, and press “Add a node”`);
    await repair(run, view.lab);
    if (networks?.centre.known) await repair(run, networks.centre, 'centre');
    await run.until(isHealthy);
    await run.begin();
}

function close() {
    current?.abandon();
    current = null;
    delete document.body.dataset.tour;
    byId('tour').hidden = true;
    byId('tour-button').focus();
}

function begin(index) {
    const steps = stepsFor(networks?.centre.known);
    const step = steps[index];
    const run = makeRun();
    current?.abandon();
    current = run;
    document.body.dataset.tour = step.panel;
    byId('tour').hidden = false;
    setText(byId('tour-title'), `${index + 1}. ${step.title}`);
    [...byId('tour-steps').children].forEach((button, i) => button.setAttribute('aria-current', i === index ? 'step' : 'false'));
    byId('tour-results').replaceChildren();
    offer('Setting up: all nodes are started, and the network is healed.', 'Please wait …');
    byId('tour-do').focus({ preventScroll: true });
    scrollTo(0, 0);
    finished = finished.then(async () => {
        try {
            await setUp(run, step);
            await step.run(run);
            run.end();
            const last = index === steps.length - 1;
            if (current === run) offer(`Question: ${step.question}`, last ? 'End the tour' : 'Next step', last ? close : () => begin(index + 1));
        } catch (error) {
            if (current !== run) return;
            byId('tour-results').replaceChildren(); // They may no longer be true.
            offer(`This step stopped: ${error.message}.`, 'Start the step again', () => begin(index));
        }
    });
}

byId('tour-steps').append(...stepsFor(false).map(({ title }, i) =>
    html('button', { type: 'button', title, 'aria-label': `Step ${i + 1}: ${title}`, onclick: () => begin(i) }, `${i + 1}`)));
byId('tour-do').addEventListener('click', onPress(() => onButton()));
byId('tour-close').addEventListener('click', close);
byId('tour-button').addEventListener('click', () => begin(0));
byId('first-tour-button').addEventListener('click', () => {
    byId('inside').open = true; // The page fetches views of the cluster only after this part has been opened.
    begin(0);
});
