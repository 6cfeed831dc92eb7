// The data centres: one card for each, joined to the wide-area network by a link that can be cut.
import { byId, html, onPress, replaceControls, setText, waits } from './api.js';
import { mayOrder, order } from './lab.js';
import { colourOf } from './placement.js';
import { SIGNS, choose, wordOf } from './ring.js';

const cards = new Map();
let view = null;
let shape = '';

const names = () => view.datacenters.map(({ name }) => name);
const nodesIn = (site) => view.nodes.filter((node) => node.datacenter === site);
const groups = () => (view.lab?.cut_sites ? view.lab.cut_sites.split('/').map((group) => group.split(',')) : []);
const isIsolated = (site) => groups().some((group) => group.join() === site);
const isSilent = (site) => nodesIn(site).every(({ state }) => state === 'dead');

// Only the page of cluster.sh knows which links are cut. Any other gateway infers it from the data centres that it cannot reach.
const linkIsDown = (site) => (view.lab ? isIsolated(site) : isSilent(site) || names().every((name) => name === site || isSilent(name)));

// Cutting or healing one link leaves the other isolated data centres as they are. Two data centres share a single link.
function toggle(site) {
    const healing = isIsolated(site);
    const isolated = names().filter((name) => (name === site ? !healing : isIsolated(name)));
    if (healing && (isolated.length === 0 || isolated.length === names().length - 1)) return order('heal', '', 'links healed');
    return order('partition-sites', isolated.join('/'), `link of ${site} ${healing ? 'healed' : 'cut'}`);
}

function power(site) {
    const numbers = (state) => nodesIn(site).filter(({ name }) => (view.lab.is[name] === 'off') === (state === 'off')).map(({ name }) => name.slice(1)).join();
    return numbers('on') ? order('kill', numbers('on'), `kill ${site}`) : order('start', numbers('off'), `start ${site}`);
}

function makeCard(site) {
    const button = (id, action) => html('button', { type: 'button', 'data-order': id, onclick: onPress(action) });
    const card = {
        facts: html('span', { class: 'quiet' }),
        nodes: html('div', { class: 'buttons site-nodes' }),
        tolerance: html('p'),
        power: button('power', () => power(site)),
        add: button('add', () => order('add-to-site', site, `a node joins ${site}`)),
        lag: html('span', { class: 'lag' }),
        cut: button('cut', () => toggle(site)),
    };
    setText(card.add, 'Add a node');
    card.element = html('div', { class: 'site', 'data-site': site, role: 'group', 'aria-label': `Data centre ${site}` },
        html('div', { class: 'site-card' }, html('h3', {}, site, ' ', card.facts), card.nodes, card.tolerance, html('div', { class: 'buttons' }, card.power, card.add)),
        html('div', { class: 'site-link' }, card.lag, card.cut));
    return card;
}

function drawNodes(card, nodes) {
    const shown = nodes.map((node) => [node.name, wordOf(node)]);
    if (card.shown === shown.join()) return;
    card.shown = shown.join();
    replaceControls(card.nodes, ...shown.map(([name, word]) => {
        const chip = html('button', { type: 'button', 'data-order': name, 'aria-label': `${name}, ${word}`, onclick: () => choose(name) },
            `${name} `, html('b', { class: `word-${word}` }, SIGNS[word]));
        chip.style.setProperty('--node', colourOf(name));
        return chip;
    }));
}

function lagText({ replicas, lag_ms: ms, lag_known: known }) {
    if (!replicas) return '';
    if (!ms) return known ? 'up to date' : 'lag unknown';
    return `${ms < 1000 ? `${ms} ms` : `${(ms / 1000).toFixed(1)} s`} behind`;
}

function drawCard(site, allowed) {
    const card = cards.get(site.name);
    const nodes = nodesIn(site.name);
    const isolated = isIsolated(site.name);
    const off = nodes.every(({ name }) => view.lab?.is[name] === 'off');
    setText(card.facts, `${site.replicas} ${site.replicas === 1 ? 'replica' : 'replicas'}${site.target === site.replicas ? '' : `, changing to ${site.target}`}`);
    drawNodes(card, nodes);
    setText(card.tolerance, site.text);
    setText(card.lag, lagText(site));
    card.lag.classList.toggle('word-dead', site.lag_ms >= 1000);
    setText(card.cut, isolated ? 'Heal the link' : 'Cut the link');
    setText(card.power, `${off ? 'Start' : 'Kill'} ${site.name}`);
    card.element.classList.toggle('isolated', linkIsDown(site.name));
    for (const button of [card.cut, card.power, card.add]) {
        button.hidden = !allowed;
        waits(button, !mayOrder());
    }
}

export function draw(next, allowed) {
    view = next;
    byId('sites-panel').hidden = !view.datacenters;
    if (!view.datacenters) return;
    if (shape !== names().join()) {
        shape = names().join();
        cards.clear();
        for (const name of names()) cards.set(name, makeCard(name));
        byId('sites').replaceChildren(...[...cards.values()].map(({ element }) => element));
    }
    for (const site of view.datacenters) drawCard(site, allowed);
    const delay = view.lab ? `${view.lab.latency_ms} ms each way` : '';
    const cut = groups().length ? `cut: ${groups().map((group) => group.join(' ')).join(' | ')}` : '';
    setText(byId('wan'), ['wide-area network', delay, cut].filter(Boolean).join(' · '));
    setText(byId('global'), view.global_quorums);
}
