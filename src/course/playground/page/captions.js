// The sentences below the picture, and the steps that they form.
// A note is { time, text, background, minor, topic, message, party }. A minor note is shown only if its step has no other note.
// A note with a topic is one that Play gives time to read. The picture emphasises a note's message or party.
import { describeSkew, partyName, verbOf } from './phrases.js';
import { DELAY_US, NODES, isMessageFault, isRead, isRequest, keysOf } from './state.js';

const MSG_WRITE_ACK = 31;
const LONG_US = 500e3; // A caption mentions a jump of the clock, or a client's wait, of at least this length.
const READING_MS = { perCharacter: 45, min: 2000, max: 5000 };
// A caption on one of these topics is known by its second appearance. Faults and results always get the full time.
const REPEATED_MS = { ack: 0, request: 1000, detector: 1200, hinting: 1200, hint: 1200, handoff: 1200, delivery: 0, unhint: 1200 };

export const subject = (party) => partyName(party).replace('client', 'Client');
export const inList = (words) => (words.length > 1 ? `${words.slice(0, -1).join(', ')} and ${words.at(-1)}` : words[0]);
const nodesThat = (nodes, one, many) => `${inList(nodes.map(partyName))} ${nodes.length > 1 ? many : one}`;

export const isAck = (message) => message.kind === MSG_WRITE_ACK && message.label === 'ack';

// The usual verdict would only puzzle a beginner. The sequence diagram and the list of messages show it.
export function spellOut(message) {
    const text = message.text.replace(/ \(in order\)$/, '');
    return isAck(message) ? text.replace(/ack(?=$| \([a-z ]+\)$)/, 'ack, which acknowledges the write') : text;
}

// `rank` is the receiver's place among the key's fallback nodes, from 1.
export function narrateHintedWrite({ sender, receiver }, replicas, rank) {
    const reason = rank === 1 ? ', the key’s first fallback node' : '';
    return `n${sender} has no answer from ${inList(replicas.split(', '))}, so it sends the write with a hint to n${receiver}${reason}.`;
}

// `title` is the action's line in the list of actions, and `message` is the message that the action drops or delays.
export function narrateAction(action, title, message) {
    if (isRequest(action)) return `${title}.`;
    if (isMessageFault(action) && !message) return `The message to ${action.type} is not sent in this run.`;
    const { type, node } = action;
    switch (type) {
    case 'drop': return `The network drops ${message.title}.`;
    case 'delay': return `The network delays ${message.title} by ${DELAY_US / 1e6} s.`;
    case 'crash': return `Client ${action.client} crashes.`;
    case 'skew': return `The clock of n${node} is set to ${describeSkew(action.skew)}.`;
    case 'kill': return `n${node} crashes, and is now down.`;
    case 'restart': return `n${node} restarts with its disk.`;
    case 'isolate': return `n${node} is cut off by a network partition.`;
    case 'reconnect': return `n${node} rejoins the network.`;
    default: return 'The wait is over.';
    }
}

// `writes` were under way when their node crashed, and are on its disk nevertheless.
export function narrateSurvival(writes) {
    return `Its write of ${inList(writes)} survives without a sync, because the operating system already had the data. `
        + 'A power cut could have lost it.';
}

export function narrateResult(action, { time, text, put, failed }) {
    const client = `Client ${action.client}`;
    const [verb, keys] = [`${action.quorum === 'strict' ? 'strict ' : ''}${verbOf(action)}`, inList(keysOf(action))];
    const request = `${verb} for the key${action.second ? 's' : ''} ${keys}`;
    if (failed) return `${client}${time - action.time >= LONG_US ? ' stops waiting. Its' : '’s'} ${request} fails: ${text}.`;
    if (isRead(action)) return `${client} ${put ? `reads ${text} from` : 'finds no value for'} the key ${keys}.`;
    return `${client} gets “${text}”: its ${request} has succeeded.`;
}

function describeLastRequest(action, result) {
    const request = `Client ${action.client}’s last ${verbOf(action)}`;
    if (!result || result.abandoned) return `${request} has no result.`;
    if (result.failed) return `${request} failed: ${result.text}.`;
    return `${request} ${isRead(action) ? (result.put ? `returned ${result.text}` : 'found no value') : 'succeeded'}.`;
}

function describeDisks({ rows, key }) {
    const valueAt = (node) => rows.get(key).get(node)?.text;
    const values = [...new Set(NODES.map(valueAt).filter(Boolean))];
    const holders = (value) => nodesThat(NODES.filter((node) => valueAt(node) === value), 'has', 'have');
    const parts = values.map((value) => `${holders(value)} ${value === 'deleted' ? 'a tombstone' : value}`);
    return parts.length ? `${rows.size > 1 ? `For ${key}, ` : ''}${parts.join('; ')}.` : '';
}

// The closing caption. `frame` is the last frame of the run.
export function narrateOutcome(actions, frame) {
    const requests = actions.filter(isRequest);
    const lastOfClient = requests.filter((request) => request === requests.findLast((other) => other.client === request.client));
    const notable = lastOfClient.filter((request) => request === requests.at(-1) || frame.resultOf(request)?.failed);
    const down = NODES.filter((node) => frame.nodes.get(node).down);
    const hinted = NODES.filter((node) => frame.hintsAt(node, frame.key).length);
    return [
        'The run is over.', ...notable.map((request) => describeLastRequest(request, frame.resultOf(request))), describeDisks(frame),
        down.length && `${nodesThat(down, 'is', 'are')} down.`, hinted.length && `${nodesThat(hinted, 'still has a hint', 'still have hints')}.`,
    ].filter(Boolean).join(' ');
}

function readingMs(text, topics, seen) {
    const full = Math.min(READING_MS.max, Math.max(READING_MS.min, text.length * READING_MS.perCharacter));
    return Math.max(0, ...topics.map((topic) => (seen.has(topic) ? REPEATED_MS[topic] ?? full : full)));
}

// Returns { time, text, readingMs, messages, parties } for each time that has a note.
export function stepsOf(notes) {
    const byTime = new Map([[0, []]]);
    for (const note of notes) byTime.set(note.time, [...byTime.get(note.time) ?? [], note]);
    if (byTime.get(0).length === 0) byTime.set(0, [{ text: 'The cluster is running, and all disks are empty.' }]);
    const seen = new Set();
    return [...byTime].sort(([a], [b]) => a - b).map(([time, all], i, entries) => {
        const major = all.filter((note) => !note.minor);
        // A caption has room for two notes. It prefers those with a topic, and keeps their order.
        const shown = (major.length ? major : all).slice().sort((a, b) => Boolean(b.topic) - Boolean(a.topic)).slice(0, 2)
            .sort((a, b) => all.indexOf(a) - all.indexOf(b));
        const gap = time - (entries[i - 1]?.[0] ?? 0);
        const text = [gap >= LONG_US && `${(gap / 1e6).toFixed(1)} s later:`, ...shown.map((note) => note.text)].filter(Boolean).join(' ');
        const fields = (name) => shown.map((note) => note[name]).filter(Boolean);
        const step = { time, text, readingMs: readingMs(text, fields('topic'), seen), messages: fields('message'), parties: fields('party') };
        for (const topic of fields('topic')) seen.add(topic);
        return step;
    });
}
