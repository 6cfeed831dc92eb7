// Turns the simulator's output (course/playground/recorder.h) into messages, state changes and narrated steps.
import { CLIENTS, DELAY_US, NODES, isMessageFault, isRequest, messageName } from './state.js';

export const REPLICAS = 3;
const WRITE_QUORUM = 2;
const TRAVEL_US = 6000; // the longest network delay of course/playground/recorder.c
const HOLD_LIMIT_US = 8e6; // SIM_HOLD_LIMIT_US: a connection breaks after this time in a network partition.
const STARTUP_US = 1e6; // A node that starts considers its peers dead until it hears from them.
const DETAILS = / v\d.*| \(.*| \+ .*|(?<=^anti-entropy).*/; // The picture has no room for versions, hints and gossip.

export const FAULT_NAMES = { kill: 'Kill', restart: 'Restart', isolate: 'Cut off', reconnect: 'Rejoin' };
export const partyName = (party) => (party <= NODES.length ? `n${party}` : `client ${CLIENTS[party - NODES.length - 1]}`);
export const seconds = (us) => `${(Math.floor(us / 1000) / 1000).toFixed(3)} s`;
const capitalised = (text) => text[0].toUpperCase() + text.slice(1);
const describeRead = (result) => (result.put ? `read ${result.text}` : 'found no value');
const subject = (party) => partyName(party).replace('client', 'Client');

export function describeRequest(action) {
    const value = action.type === 'put' ? ` = “${action.value}”` : '';
    return `${action.quorum === 'strict' ? 'strict ' : ''}${action.type} ${action.key}${value}`;
}

// A raw timestamp would not match the page's clock, because every party has a clock of its own. Only the order matters.
function numberVersions(text) {
    const timestamp = /@[0-9a-f]{32}/g;
    const sorted = [...new Set(text.match(timestamp))].sort();
    return text.replace(timestamp, (found) => `v${sorted.indexOf(found) + 1}`);
}

class Reader {
    constructor(script) {
        this.script = script;
        this.placement = new Map(); // by key
        this.messages = new Map(); // by id
        this.changes = []; // { time, apply(frame) }
        this.notes = []; // { time, text, background, minor }; a minor note is shown only if its step has no other note
        this.results = new Map(); // by action
        this.verdicts = [];
        this.beliefs = new Map(NODES.map((node) => [node, new Map()])); // by member, then by observer: suspect or dead
        this.startedAt = new Map();
        this.lastTime = 0;
    }

    note(time, text, options = {}) {
        this.notes.push({ time, text: text.replace(/\?\.$/, '?'), ...options });
    }

    change(time, apply) {
        this.changes.push({ time, apply });
    }

    // The simulator stores the number of the put where the user sees the value.
    withValues(text) {
        return text.replace(/"(\d+)"/, (_, number) => `“${this.script.numbered[number].value}”`);
    }

    onPlacement(_, key, ...nodes) {
        this.placement.set(this.script.keys[key], nodes.map(Number));
    }

    onSent(time, id, sender, receiver, kind, ordinal, topic, text) {
        const message = {
            sender: Number(sender), receiver: Number(receiver), kind: Number(kind), ordinal: Number(ordinal),
            id, background: topic === 'background', sent: time, ends: Infinity, held: Infinity,
            text: this.withValues(text),
            label: this.withValues(text.replace(DETAILS, '')),
            repair: /^(read repair|hinted handoff|anti-entropy)/.test(text),
        };
        message.title = `${partyName(message.sender)} → ${partyName(message.receiver)}: ${message.text}`;
        this.messages.set(id, message);
        this.note(time, `${subject(message.sender)} sends to ${partyName(message.receiver)}: ${message.text}.`,
            { background: message.background, minor: true });
    }

    // Messages that were sent before time 0 are unknown, and are ignored.
    endMessage(time, id, describe) {
        const message = this.messages.get(id);
        if (!message) return;
        message.ends = time;
        this.note(time, describe(message), { background: message.background, minor: message.receiver > NODES.length });
    }

    onDelivered(time, id) {
        const isWaiting = (party) => this.script.numbered.some((action) => action.client === CLIENTS[party - NODES.length - 1]
            && action.time <= time && !this.results.has(action));
        const isLate = (m) => !m.background && m.receiver > NODES.length && !isWaiting(m.receiver);
        const remark = (m) => (isLate(m) ? ' This reply is too late, because the request has ended.' : '');
        this.endMessage(time, id, (m) => `${subject(m.receiver)} receives from ${partyName(m.sender)}: ${m.text}.${remark(m)}`);
    }

    onLost(time, id, reason) {
        this.endMessage(time, id, (m) => `A message is lost (${reason}). ${m.title}.`);
    }

    onHeld(time, id) {
        const message = this.messages.get(id);
        if (!message) return;
        message.held = time;
        message.ends = time + HOLD_LIMIT_US;
        this.note(time, `The network partition blocks ${message.title}.`, { background: message.background });
    }

    onStored(time, node, keyNumber, text, source) {
        const key = this.script.keys[keyNumber];
        const [, number, version] = /^(?:"(\d+)"|tombstone) v(\d+)/.exec(text) ?? []; // A Paxos round can store “nothing”.
        const row = version && { value: this.script.numbered[number]?.value, version: Number(version) };
        this.change(time, (frame) => key === frame.key && (frame.nodes.get(Number(node)).row = row));
        const cause = source === 'bulk' ? ', copied in the background by anti-entropy or re-replication' : '';
        this.note(time, `n${node} has ${key} = ${this.withValues(text)} on disk${cause}.`);
    }

    onRemoved(time, node, keyNumber, reason) {
        const key = this.script.keys[keyNumber];
        this.change(time, (frame) => key === frame.key && (frame.nodes.get(Number(node)).row = null));
        this.note(time, `n${node} removes its copy of ${key} (${reason}).`);
    }

    onHint(time, node, _, replica) {
        this.note(time, `n${node} keeps a hint to pass the write on to n${replica}.`);
    }

    onUp(time, node) {
        this.startedAt.set(Number(node), time);
        this.change(time, (frame) => (frame.nodes.get(Number(node)).down = false));
    }

    onDown(time, node) {
        for (const member of NODES) this.believe(time, Number(node), member, 'alive');
        this.change(time, (frame) => (frame.nodes.get(Number(node)).down = true));
    }

    believe(time, observer, member, belief) {
        const beliefs = this.beliefs.get(member);
        if (belief === 'alive') beliefs.delete(observer);
        else beliefs.set(observer, belief);
        const worst = ['dead', 'suspect'].find((word) => [...beliefs.values()].includes(word));
        const observers = NODES.filter((node) => worst && beliefs.get(node) === worst);
        this.change(time, (frame) => (frame.nodes.get(member).doubt = worst && { belief: worst, observers }));
    }

    // Only the first suspicion, the first death notice and the end of all doubts become steps.
    onView(time, observerText, memberText, belief) {
        const [observer, member] = [Number(observerText), Number(memberText)];
        if (observer === member || (belief !== 'alive' && time < this.startedAt.get(observer) + STARTUP_US)) return;
        const before = [...this.beliefs.get(member).values()];
        this.believe(time, observer, member, belief);
        if (belief === 'suspect' && before.length === 0) this.note(time, `The failure detector of n${observer} suspects n${member}.`);
        if (belief === 'dead' && !before.includes('dead')) this.note(time, `n${observer} declares n${member} dead.`);
        if (before.length > 0 && this.beliefs.get(member).size === 0) this.note(time, `All running nodes consider n${member} alive again.`);
    }

    onResult(time, number, outcome, status, put, unordered) {
        const action = this.script.numbered[number];
        const text = put ? `“${this.script.numbered[put].value}”` : status;
        this.results.set(action, { time, text, put: this.script.numbered[put], failed: outcome !== 'ok' });
        const consequence = { unknown: ' The write may or may not take effect.', refused: ' Nothing was written.' }[action.type !== 'get' && outcome] ?? '';
        const mark = unordered ? ' The write is unordered: no majority of the replicas has ordered it, so last write wins applies.' : '';
        this.note(time, `Client ${action.client} gets the result of ${describeRequest(action)}: ${text}.${consequence}${mark}`);
    }

    onUndurable(time, number, disks) {
        const action = this.script.numbered[number];
        this.verdicts.push({
            time, kind: 'violated', actions: [action], title: 'Guarantee violated: durability',
            text: `Client ${action.client} got “ok” for ${describeRequest(action)} when the write was on ${disks === '1' ? 'one disk' : 'no disk'}. `
                + `“ok” guarantees W = ${WRITE_QUORUM} disks, so that one crash cannot lose the write.`,
        });
    }

    onAnomaly(time, number, verdict, ...proof) {
        const action = this.script.numbered[number];
        const violated = verdict === 'forbidden';
        const seen = action.type === 'get'
            ? `Client ${action.client} ${describeRead(this.results.get(action))}, although a newer write had already been acknowledged or read.`
            : 'No order of the marked requests explains their results.';
        this.verdicts.push({
            time, kind: violated ? 'violated' : 'allowed', actions: [action, ...proof.map((other) => this.script.numbered[other])],
            title: violated ? 'Guarantee violated: linearizability' : 'Stale read',
            text: `${seen} ${violated ? 'Strict requests must never allow this.' : 'This is allowed: a plain request stays available without a majority of the replicas, and is then only eventually consistent.'}`,
        });
    }

    read(text) {
        for (const line of text.split('\n').slice(0, -1)) {
            const [type, time, ...fields] = line.split('\t');
            this.lastTime = Number(time);
            this[`on${capitalised(type)}`](this.lastTime, ...fields);
        }
    }

    // The other requests for the same key that are in progress at some moment of this request. Two gets cannot conflict.
    overlapping(action) {
        const end = (request) => this.results.get(request)?.time ?? Infinity;
        return this.script.numbered.filter((other) => other !== action && isRequest(other) && other.key === action.key
            && (other.type !== 'get' || action.type !== 'get') && other.time < end(action) && action.time < end(other));
    }

    // A get that misses a concurrent write looks like a stale read in a list that is ordered by start time.
    explainOverlaps() {
        for (const [action, result] of this.results) {
            const { time, put, failed } = result;
            if (action.type !== 'get' || failed || this.verdicts.some((verdict) => verdict.actions[0] === action)) continue;
            const missed = this.overlapping(action).findLast((write) => (write.type === 'put' ? write !== put : put));
            if (!missed) continue;
            this.verdicts.push({
                time, kind: 'explained', actions: [], title: 'Overlapping requests',
                text: `Client ${action.client} ${describeRead(result)} while ${describeRequest(missed)} was in progress. `
                    + 'This is no violation: a get need only see the writes that ended before the get began.',
            });
        }
        this.verdicts.sort((a, b) => a.time - b.time);
    }

    describeMessageFault(action) {
        const message = [...this.messages.values()].find((m) => messageName(m) === messageName(action));
        if (!message) return `${capitalised(action.type)} a message that is not sent in this run`;
        if (action.type === 'delay') return `Delay by ${DELAY_US / 1e6} s: ${message.title}`;
        message.dropped = true;
        message.ends = Math.min(message.ends, action.time > message.sent ? action.time : message.sent + TRAVEL_US);
        return `Drop ${message.title}`;
    }

    describeAction(action) {
        if (isRequest(action)) return `Client ${action.client}: ${describeRequest(action)} via n${action.node}`;
        if (isMessageFault(action)) return this.describeMessageFault(action);
        if (action.type === 'wait') return 'Wait';
        return `${FAULT_NAMES[action.type]} n${action.node}`;
    }

    steps(showBackground) {
        const byTime = new Map([[0, [{ text: 'The cluster is running, and all disks are empty.', minor: true }]]]);
        for (const note of this.notes.filter((n) => showBackground || !n.background)) {
            byTime.set(note.time, [...byTime.get(note.time) ?? [], note]);
        }
        return [...byTime].sort(([a], [b]) => a - b).map(([time, notes]) => {
            const major = notes.filter((note) => !note.minor);
            return { time, text: (major.length ? major : notes).slice(0, 2).map((note) => note.text).join(' ') };
        });
    }
}

export function parseRecording(state, script, { text, failure }) {
    const reader = new Reader(script);
    reader.read(numberVersions(text));
    reader.explainOverlaps();
    const titles = new Map(state.actions.map((action) => [action, reader.describeAction(action)]));
    for (const [action, title] of titles) {
        reader.note(action.time, `${title}.`);
        if (action.type === 'isolate' || action.type === 'reconnect') {
            reader.change(action.time, (frame) => (frame.nodes.get(action.node).isolated = action.type === 'isolate'));
        }
    }
    if (failure) {
        reader.verdicts.push({ time: reader.lastTime, kind: 'violated', actions: [], title: 'The simulation stopped', text: failure });
        reader.note(reader.lastTime, 'The simulation stops here.');
    }
    const { placement, changes, results, verdicts } = reader;
    const messages = [...reader.messages.values()].filter((message) => state.background || !message.background);
    const overlaps = new Map(state.actions.filter(isRequest).map((action) => [action, reader.overlapping(action)]));
    return { placement, changes, results, overlaps, verdicts, titles, messages, steps: reader.steps(state.background) };
}

// How far a message has come, from 0 to 1.
export function progress(message, time) {
    if (time >= message.held) return 0.5;
    const arrival = message.dropped || message.ends === Infinity ? message.sent + TRAVEL_US : Math.min(message.held, message.ends);
    return Math.min(1, (time - message.sent) / (arrival - message.sent)) * (message.held < Infinity ? 0.5 : 1);
}

// Everything that the page shows for state.time.
export function frameAt(recording, state) {
    const { time, key } = state;
    const replicas = recording.placement.get(key)?.slice(0, REPLICAS) ?? [];
    const frame = { time, key, nodes: new Map(NODES.map((node) => [node, { replica: replicas.includes(node) }])) };
    for (const change of recording.changes) if (change.time <= time) change.apply(frame);
    frame.newest = Math.max(...[...frame.nodes.values()].map((node) => node.row?.version ?? -Infinity));
    frame.messages = recording.messages.filter((message) => message.sent <= time && time < message.ends);
    frame.step = recording.steps.findLastIndex((step) => step.time <= time);
    frame.verdicts = recording.verdicts.filter((verdict) => verdict.time <= time);
    frame.resultOf = (action) => (recording.results.get(action)?.time <= time ? recording.results.get(action) : null);
    frame.requests = CLIENTS.map((client) => state.actions.findLast((action) => action.client === client && action.time <= time));
    return frame;
}
