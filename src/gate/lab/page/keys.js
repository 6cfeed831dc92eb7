// One key: where it lives, what each home has of it, and the story of a request.
import { addressOf, byId, get, html, send, setText, valueText } from './api.js';
import { clearStory, drawStory } from './ring.js';

export const shown = { homes: [], fallbacks: [] };

const keyField = byId('key');

const timeOf = (stamp) => new Date(Number(BigInt(`0x${stamp.slice(0, 16)}`) >> 16n)).toLocaleTimeString();

function drawCopies(place) {
    const rows = place.copies.filter((copy) => copy.home || copy.status === 'ok').map((copy) => html('tr', {},
        html('th', { scope: 'row' }, copy.node),
        html('td', {}, html('span', { class: copy.home ? 'key-home' : 'key-fallback' }, copy.home ? 'replica' : 'fallback')),
        html('td', {}, copy.status === 'ok' ? valueText(copy.value) : copy.status === 'not_found' ? 'not found' : 'no answer'),
        html('td', { class: 'quiet' }, copy.stamp ? timeOf(copy.stamp) : '')));
    byId('copies').replaceChildren(...rows);
}

export async function refresh() {
    const key = keyField.value;
    if (!key) {
        shown.homes = shown.fallbacks = [];
        byId('copies').replaceChildren();
        return;
    }
    const place = await get(addressOf('copies', key));
    if (!place.homes || key !== keyField.value) return;
    shown.homes = place.homes;
    shown.fallbacks = place.fallbacks;
    drawCopies(place);
}

// Who did it: the text begins with that, or with a verb.
function lineOf(step) {
    return /^(client|n\d+ answers)/.test(step.text) ? step.text : `${step.by} ${step.text}`;
}

function say(order, answer) {
    const ms = (answer.us / 1000).toFixed(1);
    const value = order === 'get' && answer.status === 'ok' ? `: ${valueText(answer.value)}` : '';
    setText(byId('answer'), answer.status === 'ok' ? `${order}: ok${value} (${ms} ms)` : `${order}: ${answer.message ?? answer.status}`);
    byId('story').replaceChildren(...(answer.trace ?? []).map((step) =>
        html('li', {}, html('time', {}, `${(step.at_us / 1000).toFixed(2)} ms`), ` ${lineOf(step)}`)));
    drawStory(answer.trace ?? []);
}

byId('key-form').addEventListener('submit', async (event) => {
    event.preventDefault();
    const order = event.submitter?.value ?? 'get';
    const query = { explain: 1, strict: byId('strict').checked ? 1 : 0 };
    if (!keyField.value) {
        setText(byId('answer'), 'Enter a key.');
        keyField.focus();
        return;
    }
    if (byId('via').value) query.via = byId('via').value;
    try {
        say(order, await send(order.toUpperCase(), keyField.value, query, order === 'put' ? byId('value').value : undefined));
        await refresh();
    } catch {
        setText(byId('answer'), `${order}: no answer from the gateway`);
    }
});

keyField.addEventListener('input', () => {
    clearStory('');
    byId('story').replaceChildren();
    refresh().catch(() => {});
});

export function setNodes(names) {
    const field = byId('via');
    if (field.options.length === names.length + 1) return;
    const before = field.value;
    field.replaceChildren(html('option', { value: '' }, 'any node'), ...names.map((name) => html('option', {}, name)));
    field.value = names.includes(before) ? before : '';
}
