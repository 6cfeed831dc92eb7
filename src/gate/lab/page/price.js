// Measures a cluster's control messages per second, by kind: first while all its computers work, then just after one has failed.
// The functions are pure. `news` is what the source reports of one cluster, together with the source's `clock` in microseconds.
export const COUNT_S = 7; // Ten intervals of the probes and heartbeats.

// Kind K is the nodes' counter control_K_out (model/control.h).
export const KINDS = { centre: ['heartbeats', 'heartbeat_acks', 'lists'], ring: ['probes', 'acks', 'syncs', 'indirect', 'gossip'] };

export const NO_PRICE = { quiet: null, failure: null };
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

// Returns the price after `news`. A recovery causes extra messages, so the first count waits until the cluster is `calm`.
export function advancePrice(price, kinds, news, calm) {
    if (isComplete(price.failure) || !hasCounters(news)) return price;
    if (!isComplete(price.quiet)) {
        return calm ? { ...NO_PRICE, quiet: countBetween(kinds, price.quiet?.first ?? news, news), beforeFailure: news } : NO_PRICE;
    }
    if (running(news).length === Object.keys(news.lab.is).length) return { ...price, failure: null, beforeFailure: news };
    return { ...price, failure: countBetween(kinds, price.beforeFailure, news) };
}
