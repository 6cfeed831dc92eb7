// The whole state of the page, and its form in the URL's fragment. Times are in microseconds.
//     #v=1&t=52000&key=poem&do=0,put,A,4,plain,poem,new&do=20000,kill,2&end
// The short form #example=NAME opens an example of moments.js.
import { BUGS, MOMENTS } from './moments.js';

export const NODES = [1, 2, 3, 4, 5];
export const CLIENTS = ['A', 'B'];
export const ACTIONS_MAX = 100;
export const TIME_MAX_US = 600e6;
export const AFTERMATH_US = 15e6; // The simulation continues for this long after the last action.
export const DELAY_US = 500e3;
export const SKEWS_MS = [-60000, -200, 0, 200, 60000];
export const LATENCIES_MS = [2, 5];
export const TOPOLOGIES = { ring: 'no hub', central: 'hub n1' };
export const HUB = 1; // SIM_HUB

// The two keys have the same preference list, so an example runs alike with either.
const DEFAULT_KEY = 'poem';
const LINK_KEY = 'status'; // A link that spells out its actions, but names no key, has always shown this key.

const DEFAULTS = { n: 3, r: 2, w: 2, latency: 5, topology: 'ring' };
export const SETTINGS = Object.keys(DEFAULTS);

const VERSION = '1';
export const FRAGMENT_MAX = 40000; // This suffices for ACTIONS_MAX puts with the longest key and value.

export class InputError extends Error {}

const quoted = (text) => `“${text.length > 40 ? `${text.slice(0, 40)}…` : text}”`;

const integer = (min, max) => (text, name) => {
    if (!/^\d{1,10}$/.test(text) || Number(text) < min || Number(text) > max) {
        throw new InputError(`The ${name} must be a number from ${min} to ${max}, not ${quoted(text)}.`);
    }
    return Number(text);
};

const oneOf = (words) => (text, name) => {
    if (!words.includes(text)) throw new InputError(`The ${name} ${quoted(text)} is unknown.`);
    return text;
};

const listed = (numbers) => (text, name) => {
    if (!numbers.map(String).includes(text)) throw new InputError(`The ${name} must be one of ${numbers.join(', ')} ms, not ${quoted(text)}.`);
    return Number(text);
};

const userText = (max) => (text, name) => {
    if (text.length < 1 || text.length > max) throw new InputError(`The ${name} must have 1 to ${max} characters, not ${text.length}.`);
    if (/[\p{Cc}\p{Cs}]/u.test(text)) throw new InputError(`The ${name} must not contain control characters.`);
    return text;
};

const PARSERS = {
    time: integer(0, TIME_MAX_US),
    client: oneOf(CLIENTS),
    node: integer(1, NODES.length),
    quorum: oneOf(['plain', 'strict']),
    key: userText(24),
    second: (text) => userText(24)(text, 'second key'),
    value: userText(16),
    skew: listed(SKEWS_MS),
    sender: integer(1, NODES.length + CLIENTS.length),
    receiver: integer(1, NODES.length + CLIENTS.length),
    kind: integer(1, 127),
    ordinal: integer(1, 1e6),
};

const REQUEST = ['client', 'node', 'quorum', 'key'];
const MESSAGE = ['sender', 'receiver', 'kind', 'ordinal'];
export const FIELDS = {
    put: [...REQUEST, 'value'], get: REQUEST, delete: REQUEST,
    causal_put: [...REQUEST, 'value'], causal_get: REQUEST,
    create: ['client', 'node', 'key', 'value'], transaction: ['client', 'node', 'key', 'second', 'value'],
    crash: ['client'], skew: ['node', 'skew'],
    kill: ['node'], restart: ['node'], isolate: ['node'], reconnect: ['node'],
    drop: MESSAGE, delay: MESSAGE,
    wait: [],
};

export const parseField = (name, text) => PARSERS[name](text, name);
export const isRequest = (action) => 'key' in action;
export const isRead = (action) => action.type === 'get' || action.type === 'causal_get';
export const keysOf = (action) => [action.key, action.second].filter(Boolean);
export const partyOf = (client) => NODES.length + 1 + CLIENTS.indexOf(client);
export const isMessageFault = (action) => 'ordinal' in action;
export const messageName = (message) => MESSAGE.map((field) => message[field]).join(' ');
export const hasHub = (state) => state.topology === 'central';
export const endOf = (actions) => (actions.at(-1)?.time ?? 0) + AFTERMATH_US;

function decode(text) {
    try {
        return decodeURIComponent(text);
    } catch {
        throw new InputError(`The text ${quoted(text)} has an invalid % escape.`);
    }
}

// `texts` are in the order of FIELDS.
export function parseFields(type, texts) {
    const action = { type, ...Object.fromEntries(FIELDS[type].map((name, i) => [name, parseField(name, texts[i])])) };
    if (action.second && action.second === action.key) throw new InputError(`A transaction needs two different keys, not ${quoted(action.key)} twice.`);
    return action;
}

function parseAction(text) {
    const [time, type = '', ...fields] = text.split(',').map(decode);
    const names = FIELDS[oneOf(Object.keys(FIELDS))(type, 'action')];
    if (fields.length !== names.length) throw new InputError(`The action ${quoted(text)} must have ${names.length + 2} fields.`);
    return { time: parseField('time', time), ...parseFields(type, fields) };
}

export const emptyState = () => ({ ...DEFAULTS, time: 0, key: DEFAULT_KEY, bug: '', background: false, diagram: false, moment: '', actions: [] });

export function momentState(name, key = DEFAULT_KEY) {
    const { script, settings, bug = '' } = MOMENTS[name];
    const state = { ...emptyState(), key, ...settings, bug, moment: name };
    return { ...state, actions: script.map((text) => parseAction(text.replace('KEY', encodeURIComponent(state.key)))) };
}

const SETTING_NAMES = { n: 'N', r: 'R', w: 'W', latency: 'Latency', topology: 'Topology' };
const settingText = (name, value) => (name === 'topology' ? `“${TOPOLOGIES[value]}”` : name === 'latency' ? `${value} ms` : value);

// How a run differs from the example that it began as: a clause for each changed part, by the part's name.
export function changesToMoment(state) {
    const original = momentState(state.moment, state.actions.find(isRequest)?.key);
    const keys = original.actions.flatMap(keysOf);
    const changes = SETTINGS.filter((name) => state[name] !== original[name])
        .map((name) => [name, `${SETTING_NAMES[name]} is ${settingText(name, state[name])} instead of ${settingText(name, original[name])}`]);
    if (state.bug !== original.bug) changes.push(['bug', !state.bug ? 'the bug is off' : `${original.bug ? 'another' : 'a'} bug is on`]);
    if (JSON.stringify(state.actions) !== JSON.stringify(original.actions)) changes.push(['actions', 'the actions are different']);
    else if (keys.length && !keys.includes(state.key)) changes.push(['key', 'the picture shows another key']);
    return new Map(changes);
}

function parseParameter(state, name, text) {
    switch (name) {
    case 't': state.time = integer(0, TIME_MAX_US + AFTERMATH_US)(text, 'time'); break;
    case 'key': state.key = parseField('key', decode(text)); break;
    case 'bug': state.bug = oneOf(Object.keys(BUGS))(text, 'bug'); break;
    case 'moment': state.moment = oneOf(Object.keys(MOMENTS))(text, 'example'); break;
    case 'background': state.background = integer(0, 1)(text, 'background switch') === 1; break;
    case 'diagram': state.diagram = integer(0, 1)(text, 'diagram switch') === 1; break;
    case 'n': case 'r': case 'w': state[name] = integer(1, NODES.length)(text, `setting ${name.toUpperCase()}`); break;
    case 'latency': state.latency = listed(LATENCIES_MS)(text, name); break;
    case 'topology': state.topology = oneOf(Object.keys(TOPOLOGIES))(text, name); break;
    case 'do': state.actions.push(parseAction(text)); break;
    default: throw new InputError(`The parameter ${quoted(name)} is unknown.`);
    }
}

export function parseFragment(fragment) {
    if (fragment.length > FRAGMENT_MAX) throw new InputError(`It has ${fragment.length} characters, and the limit is ${FRAGMENT_MAX}.`);
    const [, example] = /^example=(.*)/.exec(fragment) ?? [];
    if (example) return momentState(oneOf(Object.keys(MOMENTS))(example, 'example'));
    const parameters = fragment.split('&');
    if (parameters.shift() !== `v=${VERSION}`) throw new InputError(`It does not begin with “#v=${VERSION}”.`);
    if (parameters.pop() !== 'end') throw new InputError('It is cut off: a complete link ends with “&end”.');
    const state = { ...emptyState(), key: LINK_KEY };
    for (const parameter of parameters) {
        const [name, ...rest] = parameter.split('=');
        parseParameter(state, name, rest.join('='));
    }
    const { actions, n, r, w } = state;
    if (Math.max(r, w) > n) throw new InputError(`R = ${r} and W = ${w} must not exceed N = ${n}.`);
    if (actions.length > ACTIONS_MAX) throw new InputError(`It has ${actions.length} actions, and the limit is ${ACTIONS_MAX}.`);
    if (actions.some((action, i) => i > 0 && action.time < actions[i - 1].time)) throw new InputError('Its actions are not in order of time.');
    if (state.time > endOf(actions)) throw new InputError(`Its time ${state.time} is after the end of the run.`);
    return state;
}

export function formatFragment(state) {
    const formatAction = (action) => [action.time, action.type, ...FIELDS[action.type].map((name) => encodeURIComponent(action[name]))].join(',');
    return [
        `v=${VERSION}`, `t=${Math.floor(state.time)}`, `key=${encodeURIComponent(state.key)}`,
        state.bug && `bug=${state.bug}`, state.moment && `moment=${state.moment}`, state.background && 'background=1', state.diagram && 'diagram=1',
        ...SETTINGS.filter((name) => state[name] !== DEFAULTS[name]).map((name) => `${name}=${state[name]}`),
        ...state.actions.map((action) => `do=${formatAction(action)}`), 'end',
    ].filter(Boolean).join('&');
}

// Returns the text of course/playground/script.h, and the keys and actions in the order in which the script numbers them.
export function compileScript(state) {
    const keys = [...new Set([state.key, ...state.actions.flatMap(keysOf)])];
    const numbered = state.actions.filter((action) => 'node' in action || 'client' in action);
    const hex = (key) => Array.from(new TextEncoder().encode(key), (byte) => byte.toString(16).padStart(2, '0')).join('');
    const actionLine = (a) => [
        a.type, a.time, a.client && CLIENTS.indexOf(a.client), a.node, a.skew,
        ...isRequest(a) ? [Number(a.quorum === 'strict'), ...keysOf(a).map((key) => keys.indexOf(key))] : [],
    ].filter((field) => field !== undefined).join(' ');
    const faultLine = (a) => `${a.type} ${messageName(a)}${a.type === 'delay' ? ` ${DELAY_US}` : ''}`;
    const lines = [
        `cluster ${state.n} ${state.r} ${state.w} ${state.latency * 1000}`, `topology ${state.topology}`,
        `bug ${state.bug}`, `end ${endOf(state.actions)}`, ...keys.map((key) => `key ${hex(key)}`),
        ...numbered.map(actionLine), ...state.actions.filter(isMessageFault).map(faultLine),
    ];
    return { text: lines.join('\n'), keys, numbered };
}
