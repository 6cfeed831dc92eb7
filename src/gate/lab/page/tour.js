// The guided tour: a card at the bottom of the window with one instruction and the button that carries it out. Before each
// step, the tour repairs whatever earlier steps or the user have done to the cluster. steps.js has the steps.
import { byId, html, onPress, post, setText, valueText, waits } from './api.js';
import * as keys from './keys.js';
import { lineOf } from './lab.js';
import * as load from './load.js';
import { choose, slowLines } from './ring.js';
import { stepsFor } from './steps.js';

const NODES_MIN = 5;
const PATIENCE_MS = 120000;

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
    onView();
}

const numbersOf = (names) => names.map((name) => (Array.isArray(name) ? numbersOf(name) : name.slice(1))).join(Array.isArray(names[0]) ? '/' : ',');

function offer(text, label, action) {
    setText(byId('tour-text'), text);
    setText(byId('tour-do'), label);
    waits(byId('tour-do'), !action);
    onButton = action;
}

// What a step can do. Every method that waits throws once the user has left the step, which ends the step.
function makeRun() {
    const left = new AbortController();
    const abandoned = new Promise((resolve, reject) => { left.signal.onabort = () => reject(left.signal.reason); });
    abandoned.catch(() => {});
    const unlessAbandoned = (start) => (left.signal.aborted ? abandoned : Promise.race([abandoned, new Promise(start)]));
    const run = {
        abandon: () => left.abort(),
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
        until: (holds) => unlessAbandoned((resolve, reject) => {
            const deadline = Date.now() + PATIENCE_MS;
            onView = () => {
                try {
                    if (holds(view)) resolve(view);
                    else if (Date.now() > deadline) reject(new Error('the cluster did not reach the expected state'));
                } catch {
                    reject(new Error('the cluster has changed meanwhile'));
                }
            };
        }),
        // Runs a command of cluster.sh. `of` is 'centre' for the centralised cluster.
        async command(order, nodes = [], of = '') {
            const query = new URLSearchParams({ order, ...(nodes.length && { nodes: numbersOf(nodes) }), ...(of && { of }) });
            left.signal.throwIfAborted();
            if (!of) load.note(`${order} ${nodes.flat().join(' ')}`);
            let answer = await post(`lab?${query}`);
            while (answer.status === 'overloaded') { // Another command is still running.
                await run.until(() => true);
                answer = await post(`lab?${query}`);
            }
            if (answer.exit !== 0) throw new Error(valueText(answer.text).trim() || answer.message);
        },
        report(text) {
            if (current !== run) return;
            byId('tour-results').append(html('li', {}, text));
            byId('tour-results').scrollTop = byId('tour-results').scrollHeight;
        },
    };
    return run;
}

async function repair(run, { is, cut }, of) {
    const named = (state) => Object.keys(is).filter((name) => is[name] === state);
    if (named('hangs').length) await run.command('resume', named('hangs'), of);
    if (named('off').length) await run.command('start', named('off'), of);
    if (cut) await run.command('heal', [], of);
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
    if (view.hub || view.nodes.length < NODES_MIN) throw new Error(`the tour needs ${NODES_MIN} or more nodes and no hub, as in the default local cluster`);
    await repair(run, view.lab);
    for (const { from, to } of slowLines(view)) await post(lineOf(from, to, 0, 0));
    if (networks?.centre.known) await repair(run, networks.centre, 'centre');
    await run.until(isHealthy);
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
            const last = index === steps.length - 1;
            if (current === run) offer(`Question: ${step.question}`, last ? 'End the tour' : 'Next step', last ? close : () => begin(index + 1));
        } catch (error) {
            if (current === run) offer(`This step stopped: ${error.message}.`, 'Start the step again', () => begin(index));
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
