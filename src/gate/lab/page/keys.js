// One key: where it lives, what each home has of it, and the story of a request.
import { addressOf, byId, get, html, send, setText, valueText } from './api.js';
import { collectionText, shorten, storedValues } from './carts.js';
import { clearStory, drawStory } from './ring.js';

// `place` is the last answer of GET /copies, or null while there is no key.
export const shown = { place: null };

const keyField = byId('key');

const timeOf = (stamp) => new Date(Number(BigInt(`0x${stamp.slice(0, 16)}`) >> 16n)).toLocaleTimeString();

function drawCopies(place) {
    const rows = place.copies.filter((copy) => copy.home || copy.status === 'ok').map((copy) => html('tr', {},
        html('th', { scope: 'row' }, copy.node),
        html('td', {}, html('span', { class: copy.home ? 'key-home' : 'key-fallback' }, copy.home ? 'replica' : 'fallback')),
        html('td', {}, ...(copy.status === 'ok' ? storedValues(copy) : [copy.status === 'not_found' ? 'not found' : 'no answer'])),
        html('td', { class: 'quiet' }, copy.stamp ? timeOf(copy.stamp) : '')));
    byId('copies').replaceChildren(...rows);
}

export async function refresh() {
    const key = keyField.value;
    if (!key) {
        shown.place = null;
        byId('copies').replaceChildren();
        return;
    }
    const place = await get(addressOf('copies', key));
    if (!place.homes || key !== keyField.value) return;
    shown.place = place;
    drawCopies(place);
}

// Who did it: the text begins with that, or with a verb.
function lineOf(step) {
    return /^(client|n\d+ answers)/.test(step.text) ? step.text : `${step.by} ${step.text}`;
}

function shownValue({ siblings, members, value, collection }) {
    if (collection) return collectionText(collection);
    if (siblings?.length > 1) return `${siblings.length} siblings`;
    return shorten(members?.map(valueText).join(', ') ?? (typeof value === 'number' ? `${value}` : valueText(value)));
}

function say(order, answer) {
    const ms = (answer.us / 1000).toFixed(1);
    const value = order === 'get' && answer.status === 'ok' ? `: ${shownValue(answer)}` : '';
    setText(byId('answer'), answer.status === 'ok' ? `${order}: ok${value} (${ms} ms)` : `${order}: ${answer.message ?? answer.status}`);
    const trace = answer.trace ?? [];
    const roundOf = (step) => (trace.some((it) => it.version_round) ? `round ${step.version_round ? 1 : 2}: ` : '');
    byId('story').replaceChildren(...trace.map((step) =>
        html('li', {}, html('time', {}, `${(step.at_us / 1000).toFixed(2)} ms`), ` ${roundOf(step)}${lineOf(step)}`)));
    drawStory(trace.filter((step) => !step.version_round));
}

// Sends a get, put or delete, shows its trace, and returns the gateway's answer.
export async function request({ order, key, value, via, strict }) {
    const answer = await send(order.toUpperCase(), key, { explain: 1, strict: strict ? 1 : 0, ...(via && { via }) }, order === 'put' ? value : undefined);
    say(order, answer);
    await refresh();
    return answer;
}

function forgetRequest() {
    clearStory('');
    byId('story').replaceChildren();
    setText(byId('answer'), '');
}

// Shows where a key is placed, and returns that place. An empty key clears the panel.
export async function locate(key) {
    keyField.value = key;
    shown.place = null;
    forgetRequest();
    await refresh();
    return shown.place;
}

byId('key-form').addEventListener('submit', async (event) => {
    event.preventDefault();
    const order = event.submitter?.value ?? 'get';
    if (!keyField.value) {
        setText(byId('answer'), 'Enter a key.');
        keyField.focus();
        return;
    }
    try {
        await request({ order, key: keyField.value, value: byId('value').value, via: byId('via').value, strict: byId('strict').checked });
    } catch {
        setText(byId('answer'), `${order}: no answer from the gateway`);
    }
});

// Enter presses the form's first button, Get. After typing a value, the user means to put it.
byId('value').addEventListener('keydown', (event) => {
    if (event.key !== 'Enter' || event.isComposing || !event.target.value) return;
    event.preventDefault();
    byId('key-form').requestSubmit(byId('key-form').querySelector('[value=put]'));
});

keyField.addEventListener('input', () => {
    forgetRequest();
    refresh().catch(() => {});
});

export function setNodes(names) {
    const field = byId('via');
    if (field.options.length === names.length + 1) return;
    const before = field.value;
    field.replaceChildren(html('option', { value: '' }, 'any node'), ...names.map((name) => html('option', {}, name)));
    field.value = names.includes(before) ? before : '';
}
