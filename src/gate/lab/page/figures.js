// The large figure of a panel, as a pure function of the view and the cluster (facts.js). A figure is {value, unit, tone, remark},
// and its texts are sentences of words.js.
import { differentLists, inState, listsOf, WATCHED_NAME } from './facts.js';
import { GROWTH } from './growth.js';
import { total } from './price.js';
import { roughly, sentence } from './words.js';

const NONE = '–';

export const percent = (share) => (share === 1 || share === 0 ? 100 * share : Math.min(99, Math.max(1, Math.round(100 * share))));

export function answerOf({ end, octet }) {
    if (end === 'failed') return sentence('noAnswer');
    if (!octet) return sentence('notFound');
    return end === 'old' ? sentence('oldAddress', sentence('ip', octet)) : sentence('ip', octet);
}

const FIGURES = {
    requests({ answered, stale }) {
        if (answered === null) return { value: NONE };
        return { value: sentence('percent', percent(answered)), unit: sentence('answered'), tone: answered < 0.8 ? 'bad' : '', remark: stale ? sentence('staleShare', percent(stale)) : '' };
    },
    address({ answer, change }) {
        const tone = answer?.octet ? `address${answer.octet === change?.octet ? ' new' : ''}` : 'address bad';
        return { value: answer ? answerOf(answer) : NONE, unit: WATCHED_NAME, tone };
    },
    management(cluster) {
        const [count, answers] = [listsOf(cluster).length, differentLists(cluster)];
        if (count < 2) return { value: count, unit: sentence(count ? 'oneList' : 'noLists'), tone: count ? '' : 'bad' };
        return answers > 1 ? { value: count, unit: sentence('disagree', answers), tone: 'bad' } : { value: count, unit: sentence('agree') };
    },
    price({ price }) {
        const totals = [price.quiet, price.failure].filter((count) => count?.seconds).map((count) => Math.round(total(count)));
        return { value: totals.join(' → ') || NONE, unit: sentence('perSecond'), tone: 'control' };
    },
    growth: ({ id }) => ({ value: sentence('times', roughly(GROWTH[id].at(-1) / GROWTH[id][0])), unit: sentence('growthFactor', GROWTH.nodes[0], GROWTH.nodes.at(-1)) }),
};

export function figureOf(view, cluster) {
    const isLive = cluster.known && inState(cluster, 'runs').length > 0;
    return { unit: '', tone: '', remark: '', ...(isLive || view === 'growth' ? FIGURES[view](cluster) : { value: NONE }) };
}
