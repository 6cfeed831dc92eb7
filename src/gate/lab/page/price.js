// Counts the control messages of both clusters over the same period, from the nodes' cumulative counters.
export const COUNT_S = 10;

export const total = (counts) => Object.values(counts).reduce((sum, count) => sum + count, 0);

const hasAllCounters = ({ lab, control_messages: counters }) => Object.keys(lab.is).every((name) => counters?.[name] !== undefined);
const sentBetween = (first, last) => Object.fromEntries(Object.keys(last.lab.is).map((name) => [name, last.control_messages[name] - first.control_messages[name]]));

// Returns the count after `news`: null before it begins, and then {first, progress, centre, ring}. It is complete at a progress of 1.
export function advanceCount(count, news) {
    if (count?.progress === 1 || !hasAllCounters(news.centre) || !hasAllCounters(news.ring)) return count;
    const first = count?.first ?? news;
    const [centre, ring] = [sentBetween(first.centre, news.centre), sentBetween(first.ring, news.ring)];
    if (![centre, ring].flatMap(Object.values).every((sent) => sent >= 0)) return null; // A node has restarted or joined.
    return { first, progress: Math.min(1, (news.clock - first.clock) / (COUNT_S * 1e6)), centre, ring };
}
