// The whole state of the page, and its form in the URL's fragment. Times are in microseconds.
//     #v=1&t=52000&key=status&do=0,put,A,4,plain,status,new&do=20000,kill,2&end
import { BUGS, MOMENTS } from './moments.js';

export const NODES = [1, 2, 3, 4, 5];
export const CLIENTS = ['A', 'B'];
export const ACTIONS_MAX = 100;
export const TIME_MAX_US = 600e6;
export const AFTERMATH_US = 15e6; // The simulation continues for this long after the last action.
export const DELAY_US = 500e3;

const VERSION = '1';
const FRAGMENT_MAX = 40000; // more than ACTIONS_MAX puts with the longest key and value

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
    value: userText(16),
    sender: integer(1, NODES.length + CLIENTS.length),
    receiver: integer(1, NODES.length + CLIENTS.length),
    kind: integer(1, 127),
    ordinal: integer(1, 1e6),
};

const REQUEST = ['client', 'node', 'quorum', 'key'];
const MESSAGE = ['sender', 'receiver', 'kind', 'ordinal'];
const FIELDS = {
    put: [...REQUEST, 'value'], get: REQUEST, delete: REQUEST,
    kill: ['node'], restart: ['node'], isolate: ['node'], reconnect: ['node'],
    drop: MESSAGE, delay: MESSAGE,
    wait: [],
};

export const parseField = (name, text) => PARSERS[name](text, name);
export const isRequest = (action) => 'client' in action;
export const isMessageFault = (action) => 'ordinal' in action;
export const messageName = (message) => MESSAGE.map((field) => message[field]).join(' ');
export const endOf = (actions) => (actions.at(-1)?.time ?? 0) + AFTERMATH_US;

function decode(text) {
    try {
        return decodeURIComponent(text);
    } catch {
        throw new InputError(`The text ${quoted(text)} has an invalid % escape.`);
    }
}

function parseAction(text) {
    const [time, type = '', ...fields] = text.split(',').map(decode);
    const names = FIELDS[oneOf(Object.keys(FIELDS))(type, 'action')];
    if (fields.length !== names.length) throw new InputError(`The action ${quoted(text)} must have ${names.length + 2} fields.`);
    return { time: parseField('time', time), type, ...Object.fromEntries(names.map((name, i) => [name, parseField(name, fields[i])])) };
}

export const emptyState = () => ({ time: 0, key: 'status', bug: '', background: false, moment: '', actions: [] });

export function momentState(name) {
    const { script, bug = '' } = MOMENTS[name];
    return { ...emptyState(), bug, moment: name, actions: script.map(parseAction) };
}

function parseParameter(state, name, text) {
    switch (name) {
    case 't': state.time = integer(0, TIME_MAX_US + AFTERMATH_US)(text, 'time'); break;
    case 'key': state.key = parseField('key', decode(text)); break;
    case 'bug': state.bug = oneOf(Object.keys(BUGS))(text, 'bug'); break;
    case 'moment': state.moment = oneOf(Object.keys(MOMENTS))(text, 'example'); break;
    case 'background': state.background = integer(0, 1)(text, 'background switch') === 1; break;
    case 'do': state.actions.push(parseAction(text)); break;
    default: throw new InputError(`The parameter ${quoted(name)} is unknown.`);
    }
}

export function parseFragment(fragment) {
    if (fragment.length > FRAGMENT_MAX) throw new InputError(`It has ${fragment.length} characters, and the limit is ${FRAGMENT_MAX}.`);
    const parameters = fragment.split('&');
    if (parameters.shift() !== `v=${VERSION}`) throw new InputError(`It does not begin with “#v=${VERSION}”.`);
    if (parameters.pop() !== 'end') throw new InputError('It is cut off: a complete link ends with “&end”.');
    const state = emptyState();
    for (const parameter of parameters) {
        const [name, ...rest] = parameter.split('=');
        parseParameter(state, name, rest.join('='));
    }
    const { actions } = state;
    if (actions.length > ACTIONS_MAX) throw new InputError(`It has ${actions.length} actions, and the limit is ${ACTIONS_MAX}.`);
    if (actions.some((action, i) => i > 0 && action.time < actions[i - 1].time)) throw new InputError('Its actions are not in order of time.');
    if (state.time > endOf(actions)) throw new InputError(`Its time ${state.time} is after the end of the run.`);
    return state;
}

export function formatFragment(state) {
    const formatAction = (action) => [action.time, action.type, ...FIELDS[action.type].map((name) => encodeURIComponent(action[name]))].join(',');
    return [
        `v=${VERSION}`, `t=${Math.floor(state.time)}`, `key=${encodeURIComponent(state.key)}`,
        state.bug && `bug=${state.bug}`, state.moment && `moment=${state.moment}`, state.background && 'background=1',
        ...state.actions.map((action) => `do=${formatAction(action)}`), 'end',
    ].filter(Boolean).join('&');
}

// Returns the text of course/playground/script.h, and the keys and actions in the order in which the script numbers them.
export function compileScript(state) {
    const keys = [...new Set([state.key, ...state.actions.filter(isRequest).map((action) => action.key)])];
    const numbered = state.actions.filter((action) => 'node' in action);
    const hex = (key) => Array.from(new TextEncoder().encode(key), (byte) => byte.toString(16).padStart(2, '0')).join('');
    const actionLine = (a) => (isRequest(a)
        ? `${a.type} ${a.time} ${CLIENTS.indexOf(a.client)} ${a.node} ${Number(a.quorum === 'strict')} ${keys.indexOf(a.key)}`
        : `${a.type} ${a.time} ${a.node}`);
    const faultLine = (a) => `${a.type} ${messageName(a)}${a.type === 'delay' ? ` ${DELAY_US}` : ''}`;
    const lines = [
        `bug ${state.bug}`, `end ${endOf(state.actions)}`, ...keys.map((key) => `key ${hex(key)}`),
        ...numbered.map(actionLine), ...state.actions.filter(isMessageFault).map(faultLine),
    ];
    return { text: lines.join('\n'), keys, numbered };
}
