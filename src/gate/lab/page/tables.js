// The tables of the lesson's steps about management, the price and growth. Each function returns the content of one panel.
import { html } from './api.js';
import { GROWTH } from './growth.js';
import { victimOf } from './network.js';
import { KINDS, total } from './price.js';
import { roughly, say } from './words.js';

export const SIGNS = { alive: '✓', suspect: '?', dead: '✕' };
const beliefOf = (state) => (state in SIGNS ? state : 'dead');

const heading = (scope, text, attributes = {}) => html('th', { scope, ...attributes }, text);
const table = (kind, head, rows) => html('table', { class: kind }, html('thead', {}, html('tr', {}, ...head)), html('tbody', {}, ...rows));

// `share` is the bar's part of the longest bar of both panels.
function barCell(share, text) {
    const bar = html('i');
    bar.style.setProperty('--share', share);
    return html('td', {}, html('span', {}, bar, html('b', {}, text)));
}

// The members about which the views differ. `views` has what each computer believes of each member.
function disputed(views) {
    const lists = Object.values(views);
    return Object.keys(lists[0] ?? {}).filter((member) => new Set(lists.map((list) => beliefOf(list[member]))).size > 1);
}

export const differentLists = (views) => new Set(Object.values(views).map((list) => `${Object.keys(list).sort().map((member) => beliefOf(list[member]))}`)).size;

export function listsTable({ is, hub, views }) {
    const members = Object.keys(is);
    const label = (name) => (name === hub ? say('hub') : name);
    const differing = disputed(views);
    const cell = (state, member) => html('td', { class: `word-${state}${differing.includes(member) ? ' disputed' : ''}` },
        html('span', { role: 'img', 'aria-label': say(state) }, SIGNS[state]));
    const cells = (owner) => (views[owner] ? members.map((member) => cell(beliefOf(views[owner][member]), member))
        : [html('td', { colspan: members.length, class: 'quiet' }, say(is[owner] === 'runs' ? 'noAnswer' : is[owner] ?? 'off'))]);
    return table('lists', [html('td'), ...members.map((member) => heading('col', label(member)))],
        (hub ? [hub] : members).map((owner) => html('tr', {}, heading('row', say('whoseList', label(owner))), ...cells(owner))));
}

export function priceTable({ id, is, price }, largestRate) {
    const victim = victimOf({ is });
    const row = (label, rateOf, attributes) => html('tr', attributes, heading('row', say(label, victim)), ...[price.quiet, price.failure].map((count) =>
        (count?.seconds ? barCell(rateOf(count) / largestRate, rateOf(count).toFixed(1)) : barCell(0, '–'))));
    return table('bars rates', [heading('col', say('kind')), heading('col', say('quiet')), heading('col', say('failure', victim))],
        [...KINDS[id].map((kind) => row(kind, (count) => count.rates[kind], {})), row('total', total, { class: 'total' })]);
}

export function growthTable({ id }) {
    const largest = Math.max(...GROWTH.centre, ...GROWTH.ring);
    return table('bars growth', [heading('col', say('growthUnit'), { colspan: 2 })], GROWTH[id].map((rate, i) =>
        html('tr', {}, heading('row', say('computers', GROWTH.nodes[i])), barCell(rate / largest, roughly(rate)))));
}
