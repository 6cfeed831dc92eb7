// Turns the simulator's output (course/playground/recorder.h) into messages, state changes and narrated steps.
import { isAck, narrateAction, narrateHintedWrite, narrateOutcome, narrateResult, narrateSurvival, spellOut, stepsOf, subject } from './captions.js';
import { FAULT_NAMES, describeRequest, describeSkew, excuseAnomaly, partyName } from './phrases.js';
import { parseRow } from './rows.js';
import { CLIENTS, DELAY_US, HUB, NODES, endOf, hasHub, isMessageFault, isRead, isRequest, keysOf, messageName, partyOf } from './state.js';

const JITTER = 1.2; // In course/playground/recorder.c, a message takes up to this multiple of the latency.
const REQUEST_OF_REPLY = { 11: 10, 31: 30, 33: 32 }; // These replies are MSG_RESPONSE, MSG_WRITE_ACK and MSG_READ_REPLY.
const PAXOS_ROLES = { prepare: 'proposes', accept: 'proposes', promise: 'promised', accepted: 'accepted' };
const HOLD_LIMIT_US = 8e6; // SIM_HOLD_LIMIT_US: a connection breaks after this time in a network partition.
const STARTUP_US = 1e6; // A node that starts considers its peers dead until it hears from them.
const DETAILS = / v\d.*| [([].*| \+ .*|(?<=^anti-entropy).*/; // The picture has no room for versions and gossip.
const HINTS = /, hint for (.*)/;

const capitalised = (text) => text[0].toUpperCase() + text.slice(1);
const describeRead = (result) => (result.put ? `read ${result.text}` : 'found no value');

// A raw timestamp would not match the page's clock, because every party has a clock of its own. Only the order matters.
function numberTimestamps(text, sign, letter) {
    const timestamp = new RegExp(`${sign}[0-9a-f]{32}`, 'g');
    const sorted = [...new Set(text.match(timestamp))].sort();
    return text.replace(timestamp, (found) => `${letter}${sorted.indexOf(found) + 1}`);
}

const nameActors = (text) => text.replace(/(?<=\} )\[.*?\]/g, (vector) => vector.replace(/\d+:/g, 'n$&'));

// On the wire, the reply of an acceptor names its request instead of the ballot.
function withBallot(reply, ballot) {
    return reply.replace(/^promise/, `promise ${ballot}`).replace(/^ack/, `accepted ${ballot}`).replace(/^refused: try again/, `reject ${ballot}`);
}

class Reader {
    constructor(state, script) {
        this.state = state;
        this.script = script;
        this.keys = [...new Set(state.actions.flatMap(keysOf))];
        this.calls = new Map(); // The key and the ballot of each request, for its reply.
        this.marks = []; // { time, party, kind, text }: the events of the sequence diagram that are not messages
        this.placement = new Map(); // by key
        this.fallbacks = new Map(); // by key, in the order in which they stand in
        this.messages = new Map(); // by id
        this.changes = []; // { time, apply(frame) }
        this.notes = []; // of captions.js
        this.results = new Map(); // by action
        this.verdicts = [];
        this.beliefs = new Map(NODES.map((node) => [node, new Map()])); // by member, then by observer: suspect or dead
        this.highestBallot = new Map(); // by node
        this.startedAt = new Map();
        this.crashes = []; // { time, node, survivors }: the survivors are the writes that reached the disk without a sync
        this.lastTime = 0;
    }

    note(time, text, options = {}) {
        this.notes.push({ time, text: text.replace(/\?\.$/, '?'), ...options });
    }

    mark(time, party, kind, text) {
        this.marks.push({ time, party: Number(party), kind, text });
    }

    change(time, apply) {
        this.changes.push({ time, apply });
    }

    // The simulator stores the number of the put where the user sees the value.
    withValues(text) {
        return text.replace(/"(\d+)"/g, (_, number) => `“${this.script.numbered[number].value}”`);
    }

    withKey(key, text) {
        return key && this.keys.length > 1 ? `${key}: ${text}` : text;
    }

    onPlacement(_, key, ...nodes) {
        this.placement.set(this.script.keys[key], nodes.slice(0, this.state.n).map(Number));
        this.fallbacks.set(this.script.keys[key], nodes.slice(this.state.n).map(Number));
    }

    // Two promises can leave a node in either order, because each waits for a read from disk.
    showBallot(time, node, role, ballot) {
        const number = Number(ballot.slice(1));
        if (number < this.highestBallot.get(node)) return;
        this.highestBallot.set(node, number);
        this.change(time, (frame) => (frame.nodes.get(node).paxos = `${role} ${ballot}`));
    }

    onSent(time, id, sender, receiver, kind, ordinal, topic, wireText, call, keyNumber) {
        const request = this.calls.get(`${receiver} ${sender} ${REQUEST_OF_REPLY[kind]} ${call}`);
        const text = request?.ballot ? withBallot(wireText, request.ballot) : wireText;
        const key = this.script.keys[keyNumber] ?? request?.key;
        const [, verb, ballot] = /^(\w+) (b\d+)/.exec(text) ?? [];
        if (key) this.calls.set(`${sender} ${receiver} ${kind} ${call}`, { key, ballot });
        if (PAXOS_ROLES[verb] && key === this.state.key) this.showBallot(time, Number(sender), PAXOS_ROLES[verb], ballot);
        const [hints = '', hinted] = HINTS.exec(text) ?? [];
        const message = {
            sender: Number(sender), receiver: Number(receiver), kind: Number(kind), ordinal: Number(ordinal),
            id, background: topic === 'background', sent: time, ends: Infinity, held: Infinity,
            reply: kind in REQUEST_OF_REPLY, due: time + this.state.latency * 1000 * JITTER,
            text: this.withKey(key, this.withValues(text)),
            label: this.withValues(text.replace(HINTS, '').replace(DETAILS, '')) + hints,
            handoff: text.startsWith('hinted handoff'),
            repair: /^(read repair|hinted handoff|anti-entropy)/.test(text),
        };
        message.title = `${partyName(message.sender)} → ${partyName(message.receiver)}: ${message.text}`;
        this.messages.set(id, message);
        if (hinted) {
            const rank = this.fallbacks.get(key).indexOf(message.receiver) + 1;
            // The explanation is a step of its own, after the event that has caused the write.
            this.note(time + 1, narrateHintedWrite(message, hinted, rank), { message, topic: 'hinting' });
        } else if (message.handoff) {
            this.note(time, `n${sender} sends n${receiver} the write that it has kept: ${message.text}.`, { message, topic: 'handoff' });
        } else {
            this.note(time, `${subject(message.sender)} sends to ${partyName(message.receiver)}: ${spellOut(message)}.`,
                { message, background: message.background, minor: true, topic: isAck(message) && 'ack' });
        }
    }

    // Messages that were sent before time 0 are unknown, and are ignored.
    endMessage(time, id, delivered, describe) {
        const message = this.messages.get(id);
        if (!message) return;
        Object.assign(message, { ends: time, delivered });
        const topic = delivered && (message.handoff ? 'delivery' : isAck(message) && 'ack');
        this.note(time, describe(message), { message, topic, background: message.background, minor: message.receiver > NODES.length });
    }

    onDelivered(time, id) {
        const isWaiting = (party) => this.script.numbered.some((action) => isRequest(action) && partyOf(action.client) === party
            && action.time <= time && !this.results.has(action));
        const isLate = (m) => !m.background && m.receiver > NODES.length && !isWaiting(m.receiver);
        const remark = (m) => (isLate(m) ? ' This reply is too late, because the request has ended.' : '');
        this.endMessage(time, id, true, (m) => `${subject(m.receiver)} receives from ${partyName(m.sender)}: ${spellOut(m)}.${remark(m)}`);
    }

    onLost(time, id, reason) {
        this.endMessage(time, id, false, (m) => `A message is lost (${reason}). ${m.title}.`);
    }

    onHeld(time, id) {
        const message = this.messages.get(id);
        if (!message) return;
        message.held = time;
        message.ends = time + HOLD_LIMIT_US;
        this.note(time, `The network partition blocks ${message.title}.`, { message, background: message.background });
    }

    crashAt(time, node) {
        return this.crashes.find((crash) => crash.time === time && crash.node === node);
    }

    onStored(time, node, keyNumber, text, source) {
        const key = this.script.keys[keyNumber];
        const row = parseRow(text, (part) => this.withValues(part));
        this.change(time, (frame) => frame.rows.get(key).set(Number(node), row));
        this.mark(time, node, 'disk', this.withKey(key, `stores ${this.withValues(text)}`));
        const crash = this.crashAt(time, Number(node));
        if (crash) {
            crash.survivors.push(`${key} = ${this.withValues(text)}`);
            return;
        }
        const cause = source === 'bulk' ? ', copied in the background by anti-entropy or re-replication' : '';
        this.note(time, `n${node} has ${key} = ${this.withValues(text)} on disk${cause}.`, { party: Number(node) });
    }

    onRemoved(time, node, keyNumber, reason) {
        const key = this.script.keys[keyNumber];
        this.change(time, (frame) => frame.rows.get(key).delete(Number(node)));
        this.mark(time, node, 'disk', this.withKey(key, 'removes its copy'));
        this.note(time, `n${node} removes its copy of ${key} (${reason}).`, { party: Number(node) });
    }

    onHint(time, node, keyNumber, replica) {
        const key = this.script.keys[keyNumber];
        this.change(time, (frame) => frame.hints.add(`${node} ${replica} ${key}`));
        this.mark(time, node, 'hinted', this.withKey(key, `keeps a hint for n${replica}`));
        this.note(time, `n${node} keeps a hint to pass the write on to n${replica}.`, { party: Number(node), topic: 'hint' });
    }

    onUnhint(time, node, keyNumber, replica) {
        const key = this.script.keys[keyNumber];
        this.change(time, (frame) => frame.hints.delete(`${node} ${replica} ${key}`));
        this.mark(time, node, 'hinted', this.withKey(key, `removes its hint for n${replica}`));
        this.note(time, `n${node} removes its hint for n${replica}.`, { party: Number(node), topic: 'unhint' });
    }

    onUp(time, node) {
        this.startedAt.set(Number(node), time);
        this.change(time, (frame) => (frame.nodes.get(Number(node)).down = false));
    }

    onDown(time, node) {
        this.crashes.push({ time, node: Number(node), survivors: [] });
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
        const note = (text) => this.note(time, text, { party: member, topic: 'detector' });
        if (belief === 'suspect' && before.length === 0) note(`n${member} does not answer, so the failure detector of n${observer} suspects that n${member} is down.`);
        if (belief === 'dead' && !before.includes('dead')) note(`n${observer} declares n${member} dead.`);
        if (belief !== 'alive' && !before.includes(belief)) this.mark(time, observer, 'belief', `n${member} is ${belief}`);
        if (before.length > 0 && this.beliefs.get(member).size === 0) note(`All running nodes consider n${member} alive again.`);
    }

    onResult(time, number, outcome, status, unordered, ...numbers) {
        const action = this.script.numbered[number];
        const writes = numbers.map((write) => this.script.numbered[write]);
        const text = writes.map((write) => `“${write.value}”`).join(' ') || status;
        this.results.set(action, { time, text, put: writes[0], failed: outcome !== 'ok' });
        this.mark(time, partyOf(action.client), 'call', `result: ${text}${unordered ? ' (unordered)' : ''}`);
        if (writes.length > 1) {
            this.verdicts.push({
                time, kind: 'explained', actions: [], title: 'Siblings',
                text: `Client ${action.client} read ${text}. None of these writes had seen another, so the key kept them all. `
                    + 'The next causal put of this client carries the context of that read, and replaces them.',
            });
        }
        const consequence = { unknown: ' The write may or may not take effect.', refused: ' Nothing was written.' }[!isRead(action) && outcome] ?? '';
        const mark = unordered ? ' The write is unordered: no majority of the replicas has ordered it, so last write wins applies.' : '';
        this.note(time, `${narrateResult(action, this.results.get(action))}${consequence}${mark}`, { party: partyOf(action.client), topic: 'result' });
    }

    onAbandoned(time, number) {
        this.results.set(this.script.numbered[number], { time, text: 'no result', failed: true, abandoned: true });
    }

    onUndurable(time, number, disks) {
        const action = this.script.numbered[number];
        this.verdicts.push({
            time, kind: 'violated', actions: [action], title: 'Guarantee violated: durability',
            text: `Client ${action.client} got “ok” for ${describeRequest(action)} when the write was on ${['no disk', 'one disk'][disks] ?? `${disks} disks`}. `
                + `“ok” guarantees that W = ${this.state.w} of the nodes have the write on disk.`,
        });
    }

    onAnomaly(time, number, verdict, ...proof) {
        const action = this.script.numbered[number];
        const violated = verdict === 'forbidden';
        const seen = action.type === 'get'
            ? `Client ${action.client} ${describeRead(this.results.get(action))}, although a later write had already been acknowledged or read.`
            : 'No order of the marked requests explains their results.';
        this.verdicts.push({
            time, kind: violated ? 'violated' : 'allowed', actions: [action, ...proof.map((other) => this.script.numbered[other])],
            title: violated ? 'Guarantee violated: linearizability' : 'Stale read',
            text: `${seen} ${violated ? 'Strict requests must never allow this.' : `This is allowed: ${excuseAnomaly(this.state, this.requestsBeside(action))}`}`,
        });
    }

    read(text) {
        for (const line of text.split('\n').slice(0, -1)) {
            const [type, time, ...fields] = line.split('\t');
            this.lastTime = Number(time);
            this[`on${capitalised(type)}`](this.lastTime, ...fields);
        }
    }

    requestsBeside(action) {
        return this.script.numbered.filter((other) => other !== action && keysOf(other).some((key) => keysOf(action).includes(key)));
    }

    // The other requests for the same key that are in progress at some moment of this request. Two gets cannot conflict.
    overlapping(action) {
        const end = (request) => this.results.get(request)?.time ?? Infinity;
        return this.requestsBeside(action).filter((other) => !(isRead(other) && isRead(action)) && other.time < end(action) && action.time < end(other));
    }

    // A get that misses a concurrent write looks like a stale read in a list that is ordered by start time.
    explainOverlaps() {
        for (const [action, result] of this.results) {
            const { time, put, failed } = result;
            if (action.type !== 'get' || failed || this.verdicts.some((verdict) => verdict.actions[0] === action)) continue;
            const missed = this.overlapping(action).findLast((write) => (write.value ? write !== put : put));
            if (!missed) continue;
            this.verdicts.push({
                time, kind: 'explained', actions: [], title: 'Overlapping requests',
                text: `Client ${action.client} ${describeRead(result)} while ${describeRequest(missed)} was in progress. `
                    + 'This is no violation: a get need only see the writes that ended before the get began.',
            });
        }
        this.verdicts.sort((a, b) => a.time - b.time);
    }

    // The message that an action drops or delays, or that begins a request.
    messageOf(action) {
        const begins = (m) => !m.background && m.sender === partyOf(action.client) && m.sent === action.time;
        return [...this.messages.values()].find((m) => (isRequest(action) ? begins(m) : messageName(m) === messageName(action)));
    }

    describeMessageFault(action) {
        const message = this.messageOf(action);
        if (!message) return `${capitalised(action.type)} a message that is not sent in this run`;
        if (action.type === 'delay') return `Delay by ${DELAY_US / 1e6} s: ${message.title}`;
        message.dropped = true;
        message.ends = Math.min(message.ends, action.time > message.sent ? action.time : message.due);
        return `Drop ${message.title}`;
    }

    describeAction(action) {
        if (isRequest(action)) return `Client ${action.client}: ${describeRequest(action)} via ${hasHub(this.state) ? `the hub n${HUB}` : `n${action.node}`}`;
        if (isMessageFault(action)) return this.describeMessageFault(action);
        if (action.type === 'wait') return 'Wait';
        if (action.type === 'crash') return `Kill client ${action.client}`;
        if (action.type === 'skew') return `Set the clock of n${action.node} to ${describeSkew(action.skew)}`;
        return `${FAULT_NAMES[action.type]} n${action.node}`;
    }

    addAction(action, title) {
        const { time, type, client, node } = action;
        const message = this.messageOf(action);
        const survivors = type === 'kill' && this.crashAt(time, node)?.survivors;
        this.note(time, `${narrateAction(action, title, message)}${survivors?.length ? ` ${narrateSurvival(survivors)}` : ''}`,
            { message, party: client ? partyOf(client) : node, topic: isRequest(action) ? 'request' : 'fault' });
        if (isRequest(action)) this.mark(time, partyOf(client), 'call', describeRequest(action));
        else if (client || node) this.mark(time, node ?? partyOf(client), 'fault', title);
        if (type === 'isolate' || type === 'reconnect') this.change(time, (frame) => (frame.nodes.get(node).isolated = type === 'isolate'));
        if (type === 'skew') this.change(time, (frame) => (frame.nodes.get(node).skew = action.skew));
    }
}

// The outcome is a step of its own, right after the last event.
function addOutcome(recording, state) {
    const time = Math.min(recording.steps.at(-1).time + 1, endOf(state.actions));
    const text = narrateOutcome(state.actions, frameAt(recording, { ...state, time }));
    if (recording.steps.at(-1).time === time) recording.steps.pop();
    recording.steps.push({ time, text, readingMs: 0, messages: [], parties: [] });
}

export function parseRecording(state, script, { text, failure }) {
    const reader = new Reader(state, script);
    reader.read(nameActors(numberTimestamps(numberTimestamps(text, '@', 'v'), '%', 'b')));
    reader.explainOverlaps();
    const titles = new Map(state.actions.map((action) => [action, reader.describeAction(action)]));
    for (const [action, title] of titles) reader.addAction(action, title);
    if (failure) {
        reader.verdicts.push({ time: reader.lastTime, kind: 'violated', actions: [], title: 'The simulation stopped', text: failure });
        reader.note(reader.lastTime, 'The simulation stops here.');
    }
    const { keys, marks, placement, fallbacks, changes, results, verdicts } = reader;
    const messages = [...reader.messages.values()].filter((message) => state.background || !message.background);
    const overlaps = new Map(state.actions.filter(isRequest).map((action) => [action, reader.overlapping(action)]));
    const steps = stepsOf(reader.notes.filter((note) => state.background || !note.background));
    const recording = { keys, marks, placement, fallbacks, changes, results, overlaps, verdicts, titles, messages, steps };
    if (state.actions.length && !failure) addOutcome(recording, state);
    return recording;
}

// How far a message has come, from 0 to 1.
export function progress(message, time) {
    if (time >= message.held) return 0.5;
    const arrival = message.dropped || message.ends === Infinity ? message.due : Math.min(message.held, message.ends);
    return Math.min(1, (time - message.sent) / (arrival - message.sent)) * (message.held < Infinity ? 0.5 : 1);
}

// Everything that the page shows for state.time.
export function frameAt(recording, state) {
    const { time, key } = state;
    const replicas = recording.placement.get(key) ?? [];
    const fallbacks = recording.fallbacks.get(key) ?? [];
    const frame = { time, key, nodes: new Map(NODES.map((node) => [node, { replica: replicas.includes(node), rank: fallbacks.indexOf(node) + 1 }])) };
    frame.rows = new Map([key, ...recording.keys].map((name) => [name, new Map()])); // by key, then by node
    frame.hub = hasHub(state) ? HUB : null;
    frame.hints = new Set();
    frame.hintsAt = (node, name) => NODES.filter((replica) => frame.hints.has(`${node} ${replica} ${name}`));
    for (const change of recording.changes) if (change.time <= time) change.apply(frame);
    frame.messages = recording.messages.filter((message) => message.sent <= time && time < message.ends);
    frame.step = recording.steps.findLastIndex((step) => step.time <= time);
    frame.narrated = recording.steps[frame.step];
    frame.verdicts = recording.verdicts.filter((verdict) => verdict.time <= time);
    frame.resultOf = (action) => (recording.results.get(action)?.time <= time ? recording.results.get(action) : null);
    frame.lastActions = CLIENTS.map((client) => state.actions.findLast((action) => action.client === client && action.time <= time));
    return frame;
}
