// The tables of the lesson's steps about management, the price and growth. Each function returns the content of one panel.
import { html } from './api.js';
import { beliefOf, listsOf, membersOf, ownersOf } from './facts.js';
import { GROWTH } from './growth.js';
import { KINDS, total } from './price.js';
import { listOf, roughly, say } from './words.js';

export const SIGNS = { alive: '✓', suspect: '?', dead: '✕' };

const heading = (scope, text, attributes = {}) => html('th', { scope, ...attributes }, text);
const table = (kind, head, rows) => html('table', { class: kind }, html('thead', {}, html('tr', {}, ...head)), html('tbody', {}, ...rows));

// `share` is the bar's part of the longest bar of both panels.
function barCell(share, text) {
    const bar = html('i');
    bar.style.setProperty('--share', share);
    return html('td', {}, html('span', {}, bar, html('b', {}, text)));
}

export function listsTable(cluster) {
    const { is, hub, views } = cluster;
    const members = membersOf(cluster);
    const label = (name) => (name === hub ? say('hub') : name);
    const lists = listsOf(cluster);
    const differing = members.filter((member, i) => lists.some((list) => list[i] !== lists[0][i]));
    const cell = (state, member) => html('td', { class: `word-${state}${differing.includes(member) ? ' disputed' : ''}` },
        html('span', { role: 'img', 'aria-label': say(state) }, SIGNS[state]));
    const cells = (owner) => (views[owner] ? members.map((member) => cell(beliefOf(views[owner][member]), member))
        : [html('td', { colspan: members.length, class: 'quiet' }, say(is[owner] === 'runs' ? 'noAnswer' : is[owner] ?? 'off'))]);
    return table('lists', [html('td'), ...members.map((member) => heading('col', label(member)))],
        ownersOf(cluster).map((owner) => html('tr', {}, heading('row', say('whoseList', label(owner))), ...cells(owner))));
}

export function priceTable({ id, hub, price }, largestRate) {
    const failed = price.failure?.failed.map((name) => (name === hub ? say('hub') : name));
    const row = (label, rateOf, attributes) => html('tr', attributes, heading('row', say(label)), ...[price.quiet, price.failure].map((count) =>
        (count?.seconds ? barCell(rateOf(count) / largestRate, rateOf(count).toFixed(1)) : barCell(0, '–'))));
    return table('bars rates', [say('kind'), say('quiet'), failed ? say('failure', listOf(failed)) : say('anyFailure')].map((text) => heading('col', text)),
        [...KINDS[id].map((kind) => row(kind, (count) => count.rates[kind], {})), row('total', total, { class: 'total' })]);
}

export function growthTable({ id }) {
    const largest = Math.max(...GROWTH.centre, ...GROWTH.ring);
    return table('bars growth', [heading('col', say('growthUnit'), { colspan: 2 })], GROWTH[id].map((rate, i) =>
        html('tr', {}, heading('row', say('computers', GROWTH.nodes[i])), barCell(rate / largest, roughly(rate)))));
}
