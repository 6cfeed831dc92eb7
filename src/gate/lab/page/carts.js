// One shopping cart, stored in three ways, for the tour's step about concurrent writes. A table shows what each side of a
// network partition has stored.
import { addressOf, byId, get, html, valueText } from './api.js';

async function call(method, route, key, query, body, headers) {
    const response = await fetch(addressOf(route, key, query), { method, body, headers, signal: AbortSignal.timeout(10000) });
    const mayBeAbsent = method === 'GET' || method === 'DELETE';
    if (response.status > 300 && !(mayBeAbsent && response.status === 404)) throw new Error(`${method} ${key} failed with status ${response.status}`);
    return response;
}

const changed = (items, { add, remove }) => [...items.filter((item) => item !== remove), add].join(',');

async function putCausal(key, via, valueOf) {
    const read = await call('GET', 'kv', key, { via });
    const context = read.headers.get('Gureum-Context');
    await call('PUT', 'kv', key, { via, causal: 1 }, valueOf(await read.text()), context ? { 'Gureum-Context': context } : {});
}

// `fill` replaces what an earlier run of the step has left. `change` does what a shopper's client would do.
const KINDS = [
    {
        title: 'Last write wins',
        key: 'cart/plain',
        fill: (key, via, items) => call('PUT', 'kv', key, { via }, items.join(',')),
        async change(key, via, what) {
            const items = (await (await call('GET', 'kv', key, { via })).text()).split(',');
            await call('PUT', 'kv', key, { via }, changed(items, what));
        },
    },
    {
        title: 'Causal key',
        key: 'cart/causal',
        fill: (key, via, items) => putCausal(key, via, () => items.join(',')),
        change: (key, via, what) => putCausal(key, via, (text) => changed(text.split(','), what)),
    },
    {
        title: 'Set',
        key: 'cart/set',
        async fill(key, via, items) {
            await call('DELETE', 'set', key, { via });
            await call('PATCH', 'set', key, { via }, JSON.stringify({ add: items }));
        },
        async change(key, via, { add, remove }) {
            await call('PATCH', 'set', key, { via }, JSON.stringify({ add: [add] }));
            if (remove) await call('PATCH', 'set', key, { via }, JSON.stringify({ remove: [remove] }));
        },
    },
];

export async function fill(via, items) {
    for (const kind of KINDS) await kind.fill(kind.key, via, items);
}

export async function change(via, what) {
    for (const kind of KINDS) await kind.change(kind.key, via, what);
}

const dotText = ({ actor, count }) => `(${actor},${count})`;
const entryText = ({ actor, count }) => `${actor}:${count}`;

// GET /copies has the first 200 bytes of a value, which are at least this many characters.
const SHOWN_CHARACTERS = 48;
const COLLECTIONS = { zset: 'sorted set', unknown: 'collection' };

export const collectionText = (kind) => `a Redis ${COLLECTIONS[kind] ?? kind}`;

export function shorten(text) {
    const characters = [...text.slice(0, 2 * SHOWN_CHARACTERS + 1)];
    return characters.length > SHOWN_CHARACTERS ? `${characters.slice(0, SHOWN_CHARACTERS).join('')}…` : text;
}

// What one node stores of a key, from an entry of GET /copies: each value with its dot, and the version vector.
export function storedValues(copy) {
    if (copy.collection) return [collectionText(copy.collection)];
    if (!copy.vector) return [shorten(valueText(copy.value))];
    const values = copy.type === 'counter' ? [{ value: copy.value }] : copy.dots;
    return [
        ...values.map(({ value, dot }) => html('div', { class: 'dotted' }, html('b', {}, shorten(valueText(value))), ' ', html('span', { class: 'quiet' }, dot ? dotText(dot) : ''))),
        html('div', { class: 'quiet vector' }, `vector {${copy.vector.map(entryText).join(', ')}}`),
    ];
}

const valuesOf = (copy) => copy.dots?.map(({ value }) => value) ?? [copy.value];

export function clear() {
    byId('carts').replaceChildren();
}

// Draws one column for each side. Returns the values of the three carts if all nodes that have them agree, or else null.
export async function draw(sides) {
    const places = await Promise.all(KINDS.map(({ key }) => get(addressOf('copies', key))));
    const copies = places.map((place) => place.copies.filter((copy) => copy.status === 'ok'));
    const newestOn = (nodes, all) => all.filter((copy) => nodes.includes(copy.node)).sort((a, b) => a.stamp.localeCompare(b.stamp)).at(-1);
    const cell = (copy) => html('td', {}, ...(copy ? storedValues(copy) : ['no copy']));
    byId('carts').replaceChildren(
        html('tr', {}, html('td'), ...sides.map(({ title }) => html('th', { scope: 'col' }, title))),
        ...KINDS.map(({ title }, i) => html('tr', {}, html('th', { scope: 'row' }, title), ...sides.map(({ nodes }) => cell(newestOn(nodes, copies[i]))))));
    const agree = copies.every((all, i) => all.length >= places[i].homes.length && all.every((copy) => copy.stamp === all[0].stamp));
    return agree ? copies.map((all) => valuesOf(all[0])) : null;
}
