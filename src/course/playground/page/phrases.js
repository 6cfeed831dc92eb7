// The words for parties, times and requests, which all parts of the page share.
import { CLIENTS, NODES } from './state.js';

export const FAULT_NAMES = { kill: 'Kill', restart: 'Restart', isolate: 'Cut off', reconnect: 'Rejoin' };

export const partyName = (party) => (party <= NODES.length ? `n${party}` : `client ${CLIENTS[party - NODES.length - 1]}`);
export const seconds = (us) => `${(Math.floor(us / 1000) / 1000).toFixed(3)} s`;
export const describeSkew = (ms) => `${ms < 0 ? '−' : ms > 0 ? '+' : '±'}${Math.abs(ms) / 1000} s`;
export const describeHints = (replicas) => (replicas.length ? `hint for ${replicas.map(partyName).join(', ')}` : '');
export const verbOf = (action) => action.type.replace('_', ' ');

export function describeRequest(action) {
    const keys = action.second ? `${action.key} = ${action.second}` : action.key;
    return `${action.quorum === 'strict' ? 'strict ' : ''}${verbOf(action)} ${keys}${action.value ? ` = “${action.value}”` : ''}`;
}

// Why the guarantees permit a history that is not linearizable. `requests` are those for the key.
export function excuseAnomaly({ n, r, w }, requests) {
    if (r + w <= n) return `R + W = ${r + w} does not exceed N = ${n}, so a read quorum can miss a write quorum.`;
    if (w <= n / 2) return `W = ${w} is no majority, so the writes are unordered, and the higher timestamp wins even if its write came first.`;
    if (r <= n / 2) return `R = ${r} is no majority, so two reads need not have a replica in common.`;
    if (requests.some((request) => request.second)) return 'a plain request neither waits for every lock nor needs a majority of the replicas.';
    return 'a plain request stays available without a majority of the replicas, and is then only eventually consistent.';
}
