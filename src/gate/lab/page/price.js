// Measures a cluster's control messages per second, by kind: first while all its computers work, then just after one has failed.
// The functions are pure. `news` is what the source reports of one cluster, together with the source's `clock` in microseconds.
import { downIn, hasInjectedFaults, isWhole, membersOf } from './facts.js';

export const COUNT_S = 7; // Ten intervals of the probes and heartbeats.

// Kind K is the nodes' counter control_K_out (model/control.h).
export const KINDS = { centre: ['heartbeats', 'heartbeat_acks', 'lists'], ring: ['probes', 'acks', 'syncs', 'indirect', 'gossip'] };

// `failure` counts from the news `beforeFailure`, and names the computers that have `failed`.
export const NO_PRICE = { quiet: null, failure: null, beforeFailure: null };
export const isComplete = (count) => count?.seconds >= COUNT_S;
export const total = (count) => Object.values(count.rates).reduce((sum, rate) => sum + rate, 0);

const running = ({ lab }) => Object.keys(lab.is).filter((name) => lab.is[name] === 'runs');
const hasCounters = (news) => running(news).every((name) => news.nodes[name]?.sent);

// The nodes answer at different times, so each node's counters are divided by its own period.
function rateOf(kind, first, last) {
    return running(last).reduce((sum, name) => {
        const [before, after] = [first.nodes[name], last.nodes[name]];
        const sent = after.sent[`control_${kind}_out`] - before?.sent?.[`control_${kind}_out`];
        return sent > 0 ? sum + (sent * 1e6) / (after.at - before.at) : sum;
    }, 0);
}

const countBetween = (kinds, first, last) => ({
    first,
    seconds: (last.clock - first.clock) / 1e6,
    rates: Object.fromEntries(kinds.map((kind) => [kind, Math.round(10 * rateOf(kind, first, last)) / 10])), // The shown rates add up to the shown total.
});

// Returns the cluster's price after `news`. A recovery causes extra messages, so the first count waits until both clusters are `calm`.
// A count is dropped as soon as it no longer describes the cluster.
export function advancePrice(cluster, news, calm) {
    const { price } = cluster;
    const kinds = KINDS[cluster.id];
    if (price.quiet && `${membersOf(price.quiet.first.lab)}` !== `${membersOf(cluster)}`) return NO_PRICE;
    if (!isComplete(price.quiet)) {
        if (!calm) return NO_PRICE;
        return hasCounters(news) ? { ...NO_PRICE, quiet: countBetween(kinds, price.quiet?.first ?? news, news), beforeFailure: news } : price;
    }
    const quietOnly = { ...NO_PRICE, quiet: price.quiet };
    if (isWhole(cluster)) {
        if (!cluster.settled) return quietOnly;
        return { ...quietOnly, beforeFailure: hasCounters(news) ? news : price.beforeFailure };
    }
    const failed = downIn(cluster);
    if (!price.beforeFailure || hasInjectedFaults(cluster) || `${price.failure?.failed ?? failed}` !== `${failed}`) return quietOnly;
    if (isComplete(price.failure)) return price;
    const count = hasCounters(news) ? countBetween(kinds, price.beforeFailure, news) : { seconds: 0, rates: {}, ...price.failure };
    return { ...price, failure: { ...count, failed } };
}
