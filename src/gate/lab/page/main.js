// Asks the gate twice a second and draws what it says. When the gate is gone, the page goes on at another one's; but that of
// cluster.sh's own page, which shows two networks first, is beside no node and stays.
import { byId, get, html, meet, persist, post, setText } from './api.js';
import * as beside from './beside.js';
import * as keys from './keys.js';
import * as lab from './lab.js';
import * as load from './load.js';
import * as placement from './placement.js';
import { drawRing, listen, sidesOf, wordOf } from './ring.js';
import * as sites from './sites.js';
import * as tour from './tour.js';
import { phrase, say } from './words.js';

const EVERY_MS = 500;
const HIDDEN_MS = 5000;
const LOOK_TIMEOUT_MS = 15000;
const MISSES = 2; // answers in a row that did not come: the gate is gone

let view = null;
let about = {}; // this gate: its port, the address of its node, the command that starts the cluster
let misses = 0;
const words = new Map(); // of each node, to note what changes

// Nodes that answer, and do not hear each other: the network is cut.
function groupsOf(nodes) {
    const left = new Set(nodes.filter((node) => node.answers));
    const groups = [];
    for (const first of left) {
        const group = [first];
        left.delete(first);
        for (const member of group) {
            for (const other of left) {
                if (other.seen_by[member.name] === 'dead' && member.seen_by[other.name] === 'dead') continue;
                left.delete(other);
                group.push(other);
            }
        }
        groups.push(group.map((node) => node.name));
    }
    return groups;
}

function summary() {
    const alive = view.nodes.filter((node) => node.state === 'alive').length;
    const groups = view.lab?.cut ? sidesOf(view) : groupsOf(view.nodes);
    const parts = [`${view.nodes.length} ${view.nodes.length === 1 ? 'node' : 'nodes'}, ${alive} alive`];
    if (view.hub) parts.push(`the hub is ${view.hub}`);
    if (view.lab?.cut_sites) parts.push(`the network is partitioned: ${view.lab.cut_sites.replaceAll('/', ' | ')}`, 'states show the view of each node’s own data centre');
    else if (groups.length > 1) parts.push(`the network is partitioned: ${groups.map((group) => group.join(' ')).join(' | ')}`, 'states show the majority view');
    if (view.phase !== 'stable') parts.push(`ring change in progress: ${view.queue[0] ?? ''}`);
    return parts.join(' · ');
}

function noteChanges() {
    for (const node of view.nodes) {
        const word = wordOf(node);
        if (words.has(node.name) && words.get(node.name) !== word) load.note(`${node.name} is ${word}`);
        words.set(node.name, word);
    }
}

function draw() {
    noteChanges();
    setText(byId('summary'), summary());
    setText(byId('health'), view.summary?.join('\n'));
    byId('health').title = view.health ?? '';
    sites.draw(view, about.lab);
    load.offerLocalQuorums(Boolean(view.datacenters));
    drawRing(view, keys.shown.place);
    placement.drawWalk(keys.shown.place, view.datacenters && view.nodes);
    lab.draw(view);
    keys.setNodes(view.nodes.map((node) => node.name));
    tour.observe(view);
    if (view.datacenters) byId('tour-button').hidden = true; // The tour's steps assume a single data centre.
}

// ---- another gate ----

// Gates of one cluster.sh have the same distance from their nodes. Behind a proxy there is no way to them.
function others() {
    const port = (address) => Number(address.slice(address.lastIndexOf(':') + 1));
    const distance = about.port - port(about.node);
    if (about.port !== Number(location.port)) return [];
    return (view?.nodes ?? []).filter((node) => node.addr !== about.node && node.state !== 'dead').map((node) => ({ name: node.name, url: `${location.protocol}//${location.hostname}:${port(node.addr) + distance}` }));
}

function showHelp() {
    const how = about.up ? ['To restart them, run: ', html('code', {}, about.up)] : ['The page will reconnect when a gateway is back.'];
    const what = about.lab ? 'No gateway of this cluster answers: all nodes are down or paused. ' : 'This gateway does not answer. Every other gateway serves the same page. ';
    if (!byId('gone').querySelector('span')) byId('gone').replaceChildren(html('span', {}, what), ...how);
}

async function moveOn() {
    byId('gone').hidden = false;
    if (about.beside) {
        byId('gone').removeAttribute('lang');
        if (!byId('gone').firstChild) byId('gone').append(phrase('span', 'gone'), ' ', html('code', {}, about.up));
        return;
    }
    if (!byId('gone').textContent) setText(byId('gone'), 'This gateway does not answer: its node is down or paused. Looking for another gateway …');
    for (const { name, url } of others()) {
        try {
            await fetch(`${url}/healthz`, { mode: 'no-cors', signal: AbortSignal.timeout(1000) });
        } catch {
            continue;
        }
        const state = { from: about.node, key: byId('key').value, ...load.past() };
        setText(byId('gone'), `This gateway does not answer. Switching to the gateway of ${name}.`);
        location.replace(`${url}/#${encodeURIComponent(JSON.stringify(state))}`);
        return;
    }
    showHelp();
}

async function inherit() {
    if (location.hash.length < 2) return;
    try {
        const state = JSON.parse(decodeURIComponent(location.hash.slice(1)));
        load.inherit(state);
        load.note('switched to another gateway');
        byId('key').value = state.key ?? '';
        if (state.rate) await load.setRate(state.rate);
    } catch {
        // a hash that is somebody's own
    }
    history.replaceState(null, '', location.pathname);
}

// ---- the beat ----

async function beat() {
    try {
        const [next] = await Promise.all([get('view'), load.refresh(), keys.refresh()]);
        if (next.nodes) {
            const rank = (node) => next.datacenters?.findIndex(({ name }) => name === node.datacenter) ?? 0;
            next.nodes.sort((a, b) => rank(a) - rank(b) || a.name.localeCompare(b.name, 'en', { numeric: true }));
            await placement.refresh(next.ring_hash);
            view = next;
            draw();
        } else {
            setText(byId('summary'), next.message);
        }
        misses = 0;
        byId('gone').hidden = true;
        setText(byId('gone'), '');
    } catch {
        if (++misses >= MISSES) await moveOn();
    }
    setTimeout(beat, document.hidden || !byId('inside').open ? HIDDEN_MS : EVERY_MS);
}

async function open() {
    lab.allow(about.lab);
    listen({ choose: () => lab.draw(), cut: (groups) => lab.cut(groups) }, lab.mayOrder);
    if (!about.beside) await inherit(); // The lesson keeps its step in the address.
    beat();
}

// ---- the lesson's source of data (see beside.js) ----

let lessonMisses = 0;

const realClusters = {
    async look(after, octet) {
        try {
            if (lessonMisses) await meet(); // A restarted gateway has a new token.
            const news = await post(`beside?after=${after}&octet=${octet}`, LOOK_TIMEOUT_MS);
            if (!news.ring) throw new Error(news.message);
            if (news.ring.has_datacenters) location.reload(); // The gateway now offers the view of the data centres instead.
            if (lessonMisses) byId('gone').hidden = true;
            lessonMisses = 0;
            return news;
        } catch (error) {
            if (++lessonMisses > MISSES) await moveOn();
            throw error;
        }
    },
    order: (cluster, order, nodes) => post(`lab?${new URLSearchParams({ order, ...(nodes && { nodes }), ...(cluster === 'centre' && { of: cluster }) })}`),
};

about = await persist(meet, () => say('retrying'));
const inside = byId('inside');

function showInside() {
    inside.open = true;
    inside.firstElementChild.focus();
    inside.scrollIntoView();
}

if (about.beside) {
    if (inside.open) open();
    else inside.addEventListener('toggle', open, { once: true });
    tour.attach(about, beside.networks);
    beside.start(realClusters, {
        source: 'live',
        pages: about.playground ? ['playground'] : [],
        leads: {
            tour: byId('first-tour-button'),
            inside: phrase('button', 'inside', { type: 'button', onclick: showInside }),
            ...(about.playground && { playground: phrase('a', 'playground', { href: 'playground/index.html' }) }),
            syllabus: phrase('b', 'course'), // A gateway serves no manual, so the lead names the file.
        },
    });
} else {
    byId('playground').hidden = !about.playground;
    tour.attach(about, null);
    inside.open = true;
    inside.classList.add('alone');
    open();
}
