// The panel of one of the lesson's two clusters. It keeps what the source has reported, and shows the view of the current step.
import { html, setText, svg } from './api.js';
import { GROWTH } from './growth.js';
import { ipAddress, makeDrawing } from './network.js';
import { KINDS, NO_PRICE, total } from './price.js';
import { differentLists, growthTable, listsTable, priceTable } from './tables.js';
import { legsUntil } from './ways.js';
import { phrase, roughly, say } from './words.js';

export const WATCHED_NAME = 'www.gureum.example'; // As in gate/lab/lookups.c.

const MINUTE = 60;
const COUNTED_S = 2; // the large figure follows at once
const STALE_COUNTED_S = 15; // Stale values are rare soon after a cut, so a short period would often have none.
const SETTLED_MS = 4000; // after a change: then it counts no request from before it, nor one that still waits
const READING_MS = 1500; // A sampled lookup stays for this long, unless the next one ends differently.
const LOST_MS = 15000; // A change whose outcome the source has not reported by then counts as failed.
const SLOW_LEG_MS = 1500; // The visitor's change takes this long from one place to the next.

export const percent = (share) => (share === 1 ? 100 : Math.min(99, Math.round(100 * share)));

function answerOf({ end, octet }) {
    if (end === 'failed') return say('noAnswer');
    if (!octet) return say('notFound');
    return end === 'old' ? say('oldAddress', ipAddress(octet)) : ipAddress(octet);
}

// `id` is 'centre' or 'ring'.
export function makePanel(id, hub, flip) {
    const network = {
        id,
        hub,
        is: {},
        cut: '',
        answered: null,
        stale: 0,
        changed: 0,
        switching: new Set(),
        views: {}, // What each computer believes of each member.
        octets: {}, // The address of the watched name that each computer stores, as far as the slow motion has got.
        answer: null, // The latest lookup of the watched name.
        change: null, // The visitor's change: {octet, askedAt, whole}, and after its end also {request, shownAt}.
        price: NO_PRICE,
    };
    const lookups = [null, null]; // The sampled lookup of the people on the right and on the left.
    const drawing = makeDrawing(network, flip);
    const [idea, figure, unit, remark] = [html('p', { class: 'idea' }), html('strong', {}, '–'), html('span'), html('small')];
    const sheet = html('div', { class: 'sheet' });
    const samples = html('p', { class: 'lookups for-requests' }, html('span'), html('span'));
    const bars = ['answered', 'old', 'failed'].map((name) => svg('path', { class: name }));
    const minute = svg('svg', { class: 'minute', viewBox: `0 0 ${MINUTE * 8} 40`, preserveAspectRatio: 'none', role: 'img', 'data-label': 'lastMinute' }, ...bars);
    network.element = html('section', { class: 'network', 'data-label': id },
        html('div', { class: 'top' }, html('div', {}, phrase('h2', id), idea), html('p', { class: 'figure' }, figure, html('span', {}, unit, remark))),
        html('div', { class: 'picture' }, drawing.element), sheet, samples,
        html('p', { class: 'past for-requests' }, phrase('span', 'lastMinute'), minute));

    function drawTop(ideaText, text, unitText, tone = '', note = '') {
        setText(idea, ideaText);
        setText(figure, text);
        figure.className = tone;
        setText(unit, unitText);
        setText(remark, note);
    }

    // An unchanged table stays, so that a screen reader keeps its place.
    function drawSheet(table) {
        if (!table.isEqualNode(sheet.firstChild)) sheet.replaceChildren(table);
    }

    const VIEWS = {
        requests() {
            const { answered, stale } = network;
            drawTop(say(`${id}Idea`), answered === null ? '–' : say('percent', percent(answered)), say('answered'), (answered ?? 1) < 0.8 ? 'bad' : '',
                stale ? say('staleShare', Math.max(1, Math.round(100 * stale))) : '');
            lookups.forEach((lookup, side) => {
                const sample = samples.children[1 - side];
                setText(sample, lookup ? `${lookup.name} → ${answerOf(lookup)}` : '');
                sample.className = lookup?.end ?? '';
            });
            drawing.draw();
        },
        address() {
            const { answer, change } = network;
            const tone = answer?.octet ? `address${answer.octet === change?.octet ? ' new' : ''}` : 'address bad';
            drawTop(say(`${id}Idea`), answer ? answerOf(answer) : '–', WATCHED_NAME, tone);
            drawing.draw(network.octets, change?.octet);
        },
        management() {
            const count = hub ? 1 : Object.keys(network.is).length;
            const answers = differentLists(network.views);
            drawTop(say(`${id}Lists`), `${count}`, hub ? say('oneList') : say(answers > 1 ? 'disagree' : 'agree', answers), answers > 1 ? 'bad' : '');
            drawSheet(listsTable(network));
        },
        price(largestRate) {
            const totals = [network.price.quiet, network.price.failure].filter((count) => count?.seconds).map((count) => Math.round(total(count)));
            drawTop(say('kinds', KINDS[id].length), totals.join(' → ') || '–', say('perSecond'), 'control');
            drawSheet(priceTable(network, largestRate));
        },
        growth() {
            drawTop(say('stored'), say('times', roughly(GROWTH[id].at(-1) / GROWTH[id][0])), say('growthFactor', GROWTH.nodes[0], GROWTH.nodes.at(-1)));
            drawSheet(growthTable(network));
        },
        summary() {},
    };

    function takeSeconds(seconds, now) {
        const sum = (column, span = COUNTED_S) => seconds.reduce((all, second) => all + (second[0] >= now - span ? second[column] : 0), 0);
        const [ok, failed, missed] = [sum(1), sum(2), sum(4)];
        const all = ok + failed + missed;
        network.answered = all ? ok / all : null;
        const span = network.cut ? STALE_COUNTED_S : COUNTED_S;
        network.stale = ok ? sum(5, span) / sum(1, span) : 0;
        const paths = ['', '', ''];
        for (const [at, good, bad, , none, aged] of seconds) {
            const whole = good + bad + none;
            const x = (MINUTE - (now - at)) * 8;
            if (x < 0 || !whole) continue;
            let from = 40;
            [good - aged, aged + none, bad].forEach((part, i) => {
                const high = (part / whole) * 40;
                if (part) paths[i] += `M${x} ${from}h6v${-high}h-6z`;
                from -= high;
            });
        }
        bars.forEach((bar, i) => bar.setAttribute('d', paths[i]));
    }

    // A change reaches its computers within milliseconds. Each computer shows the address when the slowed dot arrives there.
    function hasArrivedAt(name) {
        const { change } = network;
        if (!change) return true;
        return Boolean(change.request) && Date.now() >= change.shownAt + SLOW_LEG_MS * legsUntil(change.request, name);
    }

    function takeRequest(request, view, wait) {
        const { change } = network;
        if (request.op === 'put') {
            if (request.name !== WATCHED_NAME || request.octet !== change?.octet || change.request) return;
            Object.assign(change, { request, shownAt: Date.now() });
            drawing.showRequest(request, 'change', 0, SLOW_LEG_MS);
            return;
        }
        const shown = lookups[request.side];
        if (request.end !== shown?.end || Date.now() > shown.shownAt + READING_MS) lookups[request.side] = { ...request, shownAt: Date.now() };
        if (request.name === WATCHED_NAME && network.hasSpread()) network.answer = request;
        if (view === 'requests') drawing.showRequest(request, request.end, wait);
    }

    // `news`: what the source says of this network.
    network.update = (news, view) => {
        const { is, cut, founded } = news.lab;
        if (network.founded !== undefined && JSON.stringify([is, cut]) !== JSON.stringify([network.is, network.cut])) network.changed = Date.now();
        Object.assign(network, { is, cut, founded });
        network.element.classList.toggle('waits', !founded);
        takeSeconds(news.seconds, news.now);
        news.ways.forEach((request, i) => takeRequest(request, view, (i * 500) / news.ways.length));
        const { change } = network;
        if (change && !change.request && Date.now() > change.askedAt + LOST_MS) Object.assign(change, { request: { end: 'failed', trace: [] }, shownAt: 0 });
        const reports = Object.entries(news.nodes).filter(([name]) => is[name] === 'runs');
        network.views = Object.fromEntries(reports.filter(([, { sees }]) => sees).map(([name, { sees }]) => [name, sees]));
        for (const [name, { octet }] of reports) {
            if (hasArrivedAt(name)) network.octets[name] = octet;
        }
    };
    network.draw = (view, largestRate) => VIEWS[view](largestRate);
    network.beginStep = () => {
        Object.assign(network, { change: null, price: NO_PRICE });
        drawing.clearDots();
    };
    network.hasSpread = () => Object.keys(network.is).every(hasArrivedAt);
    network.whole = () => !network.cut && !network.off().length;
    network.settled = () => Date.now() > network.changed + SETTLED_MS;
    network.off = () => Object.keys(network.is).filter((name) => network.is[name] !== 'runs');
    return network;
}
