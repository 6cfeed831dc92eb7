// Requests that the gate makes, so that there is something to watch: how many were answered, and when something was done.
import { byId, get, html, post, setText, svg } from './api.js';
import { drawWays } from './ring.js';

const SHOWN_S = 120;
const COUNTED_S = 30;
const [WIDTH, GROUND] = [600, 130];

let rate = 0;
let seconds = [];
let now = 0;
let clock = 0; // of the gate: ways after this are new
const events = [];

// What another gate had counted, when its page went on here.
export function inherit(past) {
    seconds = past.seconds ?? [];
    for (const event of past.events ?? []) note(event.text, event.at);
}

export const past = () => ({ seconds: seconds.slice(-60), events: events.slice(-12), rate });

export function note(text, at = Date.now() / 1000) {
    events.push({ at: Math.floor(at), text });
    const time = new Date(at * 1000).toLocaleTimeString();
    byId('events').prepend(html('li', {}, `${time}  ${text}`));
}

export const gatewayTime = () => now;

// The requests since the gateway's clock showed `start`, and the number of seconds in which there were any.
export function tallySince(start) {
    const counted = seconds.filter(([at]) => at >= start);
    const sum = (column) => counted.reduce((all, second) => all + (second[column] ?? 0), 0);
    return { seconds: counted.length, answered: sum(1), all: sum(1) + sum(2) + sum(4) };
}

// "100 %" only for all of it.
export function percent(part, whole) {
    const value = (part / whole) * 100;
    if (part === whole) return '100 %';
    return `${Math.min(99.99, value).toFixed(value < 99 ? 1 : 2)} %`;
}

// A second is [time, answered, failed, slowest, missed, old]: missed is a value that had been stored and was not found, old
// one of the answered, with another value than the last that was stored.
function drawNumber() {
    const last = seconds.filter(([at]) => at >= now - COUNTED_S);
    const sum = (column) => last.reduce((all, second) => all + (second[column] ?? 0), 0);
    const [ok, failed, missed] = [sum(1), sum(2), sum(4)];
    const all = ok + failed + missed;
    const number = byId('available');
    setText(number, all ? percent(ok, all) : '–');
    number.className = failed + missed > all / 100 ? 'word-dead' : '';
    byId('counts').hidden = !all;
    for (const [id, count] of [['failed', failed], ['missed', missed], ['old', sum(5)]]) {
        setText(byId(id), count.toLocaleString());
        byId(id).className = count ? 'word-dead' : '';
    }
    setText(byId('available-of'), all ? `of ${all.toLocaleString()} requests in the last ${Math.min(COUNTED_S, last.length)} s` : 'Start requests to see what failures do to them.');
}

function drawTimeline() {
    const most = Math.max(10, ...seconds.map(([, ok, failed, , missed = 0]) => ok + failed + missed));
    const step = WIDTH / SHOWN_S;
    const x = (at) => WIDTH - (now - at) * step;
    const children = [];
    for (const [at, ok, failed, , missed = 0, old = 0] of seconds) {
        if (at < now - SHOWN_S) continue;
        const up = (ok / most) * 100;
        const aged = (old / most) * 100;
        const bad = ((failed + missed) / most) * 100;
        children.push(svg('rect', { class: 'ok', x: x(at), y: GROUND - up, width: step * 0.8, height: up }));
        if (old) children.push(svg('rect', { class: 'old', x: x(at), y: GROUND - up, width: step * 0.8, height: aged }));
        if (bad) children.push(svg('rect', { class: 'failed', x: x(at), y: GROUND - up - bad, width: step * 0.8, height: Math.max(bad, 3) }));
    }
    for (const { at, text } of events) {
        if (at < now - SHOWN_S) continue;
        children.push(svg('line', { class: 'mark', x1: x(at), x2: x(at), y1: 8, y2: GROUND }, svg('title', {}, text)));
    }
    children.push(svg('text', { x: 0, y: 146 }, '2 minutes ago'), svg('text', { x: WIDTH, y: 146, 'text-anchor': 'end' }, 'now'),
        svg('text', { x: 0, y: 20 }, `${most.toLocaleString()} per second`));
    byId('timeline').replaceChildren(...children);
}

export async function refresh() {
    const load = await get(`load?after=${clock}`);
    clock = load.clock;
    drawWays(load.ways);
    const first = load.seconds[0]?.[0] ?? Infinity;
    seconds = [...seconds.filter(([at]) => at < first && at > load.now - SHOWN_S), ...load.seconds];
    now = load.now;
    if (load.rate && !rate) byId('local').checked = load.local_quorum;
    rate = load.rate;
    setText(byId('load-button'), rate ? 'Stop' : 'Start');
    drawNumber();
    drawTimeline();
}

export async function setRate(to) {
    await post(`load?rate=${to}${byId('local').checked ? '&local_quorum=1' : ''}`);
    if (to || rate) note(to ? `${to} requests per second` : 'requests stopped');
    await refresh();
}

export function offerLocalQuorums(offered) {
    byId('local-label').hidden = !offered;
}

byId('local').addEventListener('change', () => {
    note(byId('local').checked ? 'local quorums' : 'global quorums');
    if (rate) setRate(rate);
});

const wanted = () => byId('rate').valueAsNumber || 500;

byId('load-button').addEventListener('click', () => {
    if (rate || byId('rate').reportValidity()) setRate(rate ? 0 : wanted());
});

// Enter in the field: from now on so many.
byId('load-form').addEventListener('submit', (event) => {
    event.preventDefault();
    setRate(wanted());
});
