// What the page asks its gate, and elements made without markup: what users put into keys and values stays text.
// Addresses are relative, since a proxy may serve the page below a path of its own.

const RETRY_MS = 1000;

let token = '';
const failing = new Set(); // The requests that are being retried.

export async function get(path) {
    const response = await fetch(path, { signal: AbortSignal.timeout(5000) });
    return response.json();
}

// Orders carry the token, which no page of another site can read.
export async function post(path, timeoutMs = 90000) {
    const response = await fetch(path, { method: 'POST', headers: { 'Gureum-Token': token }, signal: AbortSignal.timeout(timeoutMs) });
    return response.json();
}

export async function meet() {
    const about = await get('lab');
    if (about.token === undefined) throw new Error(about.message);
    token = about.token;
    return about;
}

// In a path the keys . and .. would mean another address.
export const addressOf = (route, key, query = {}) => `${route}/?${new URLSearchParams({ key, ...query })}`;

// The answer gets the member `collection`, which is the kind of a Redis collection, or null.
export async function send(method, key, query, body) {
    const response = await fetch(addressOf('kv', key, query), { method, body });
    return { ...await response.json(), collection: response.headers.get('Gureum-Collection') };
}

const SVG = 'http://www.w3.org/2000/svg';

function fill(element, attributes, children) {
    for (const [name, value] of Object.entries(attributes)) {
        if (name.startsWith('on')) element.addEventListener(name.slice(2), value);
        else if (value !== undefined && value !== false) element.setAttribute(name, value === true ? '' : value);
    }
    element.append(...children);
    return element;
}

export const html = (name, attributes = {}, ...children) => fill(document.createElement(name), attributes, children);
export const svg = (name, attributes = {}, ...children) => fill(document.createElementNS(SVG, name), attributes, children);
export const byId = (id) => document.getElementById(id);

// Buttons that wait are `aria-disabled`: those that are `disabled` lose the focus, and the keyboard would have to begin anew.
export const waits = (button, yes) => button.setAttribute('aria-disabled', yes);
export const onPress = (deed) => ({ currentTarget }) => currentTarget.getAttribute('aria-disabled') === 'true' || deed();

const deedOf = (control) => control.dataset.order ?? control.value;

// New buttons in place of others: the focus stays on the one that does the same, else it goes to the first.
export function replaceControls(group, ...controls) {
    const had = group.contains(document.activeElement) && deedOf(document.activeElement);
    group.replaceChildren(...controls);
    if (had === false) return;
    const all = [...group.querySelectorAll('button, input')];
    (all.find((control) => deedOf(control) === had) ?? all[0])?.focus();
}

// Only what differs is touched: the page is drawn twice a second.
export function setText(element, text) {
    if (element.textContent !== text) element.textContent = text;
}

export const sleep = (ms) => new Promise((resolve) => setTimeout(resolve, ms));

// Repeats a request until it succeeds. Meanwhile, the page shows the text that `message` returns.
export async function persist(request, message) {
    for (;;) {
        try {
            const answer = await request();
            failing.delete(request);
            return answer;
        } catch (error) {
            console.warn(error);
            failing.add(request);
            setText(byId('notice'), message());
        } finally {
            byId('notice').hidden = failing.size === 0;
        }
        await sleep(RETRY_MS);
    }
}

// A value as the gate tells it: text, or {base64} if it is none.
export function valueText(value) {
    if (value === undefined || value === null) return '';
    return typeof value === 'string' ? value : `${value.base64} (base64)`;
}
