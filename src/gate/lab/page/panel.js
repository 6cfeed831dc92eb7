// The panel of one of the lesson's two clusters. It keeps what the source has reported, and shows the view of the current step.
import { html, setText, svg } from './api.js';
import { inState, linksOf, membersOf, WATCHED_NAME } from './facts.js';
import { answerOf, figureOf } from './figures.js';
import { makeDrawing } from './network.js';
import { KINDS, NO_PRICE } from './price.js';
import { growthTable, listsTable, priceTable } from './tables.js';
import { legsUntil } from './ways.js';
import { phrase, render, say } from './words.js';

const MINUTE = 60;
const COUNTED_S = 2; // the large figure follows at once
const STALE_COUNTED_S = 15; // Stale values are rare soon after a cut, so a short period would often have none.
const SETTLED_MS = 4000; // after a change: then it counts no request from before it, nor one that still waits
const READING_MS = 1500; // A sampled lookup stays for this long, unless the next one ends differently.
const LOST_MS = 15000; // A change whose outcome the source has not reported by then counts as failed.
const SLOW_LEG_MS = 1500; // The visitor's change takes this long from one place to the next.

// `id` is 'centre' or 'ring'. facts.js describes the members of the result.
export function makePanel(id, hub, flip) {
    const network = {
        id,
        hub,
        known: false,
        is: {},
        cut: '',
        links: {},
        disturbed: [],
        settled: true,
        answered: null,
        stale: 0,
        views: {},
        homes: [],
        octets: {},
        answer: null,
        change: null,
        price: NO_PRICE,
        switching: new Set(),
    };
    const stored = {}; // The addresses that the computers have reported. network.octets follows them in slow motion.
    let changedAt = 0;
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

    function drawTop(view, ideaText) {
        const shown = figureOf(view, network);
        setText(idea, ideaText);
        setText(figure, render(shown.value));
        figure.className = shown.tone;
        setText(unit, render(shown.unit));
        setText(remark, render(shown.remark));
    }

    // An unchanged table stays, so that a screen reader keeps its place.
    function drawSheet(table) {
        if (!table.isEqualNode(sheet.firstChild)) sheet.replaceChildren(table);
    }

    const VIEWS = {
        requests() {
            drawTop('requests', say(`${id}Idea`));
            lookups.forEach((lookup, side) => {
                const sample = samples.children[1 - side];
                setText(sample, lookup ? `${lookup.name} → ${render(answerOf(lookup))}` : '');
                sample.className = lookup?.end ?? '';
            });
            drawing.draw();
        },
        address() {
            drawTop('address', say(`${id}Idea`));
            drawing.draw(network.octets, network.change?.octet);
        },
        management() {
            drawTop('management', say(`${id}Lists`));
            drawSheet(listsTable(network));
        },
        price(largestRate) {
            drawTop('price', say('kinds', KINDS[id].length));
            drawSheet(priceTable(network, largestRate));
        },
        growth() {
            drawTop('growth', say('stored'));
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
            if (request.name !== WATCHED_NAME || !change) return;
            if (change.request && request.octet !== change.octet) network.change = null; // Another page has changed the address.
            if (change.request || request.octet !== change.octet) return;
            Object.assign(change, { request, shownAt: Date.now() });
            drawing.showRequest(request, 'change', 0, SLOW_LEG_MS);
            return;
        }
        const shown = lookups[request.side];
        if (request.end !== shown?.end || Date.now() > shown.shownAt + READING_MS) lookups[request.side] = { ...request, shownAt: Date.now() };
        if (request.name === WATCHED_NAME && (!change || change.hasSpread)) network.answer = request;
        if (view === 'requests') drawing.showRequest(request, request.end, wait);
    }

    function takeFaults({ lab, nodes }) {
        const having = (name) => nodes[name]?.faults?.some(({ effect }) => effect === 'local');
        const faults = { is: lab.is, cut: lab.cut, links: linksOf(lab, nodes), disturbed: inState(lab, 'runs').filter(having) };
        const differs = (name) => JSON.stringify(faults[name]) !== JSON.stringify(network[name]);
        if (Object.keys(faults).some(differs)) changedAt = Date.now();
        Object.assign(network, faults, { known: lab.founded, settled: Date.now() > changedAt + SETTLED_MS });
    }

    function takeAddresses(nodes) {
        const { change } = network;
        if (change && !change.request && Date.now() > change.askedAt + LOST_MS) Object.assign(change, { request: { end: 'failed', trace: [] }, shownAt: 0 });
        if (change) change.hasSpread = membersOf(network).every(hasArrivedAt);
        network.homes = membersOf(network).filter((name) => nodes[name]?.home);
        for (const name of inState(network, 'runs')) stored[name] = nodes[name]?.octet;
        for (const name of membersOf(network).filter(hasArrivedAt)) network.octets[name] = stored[name];
    }

    // `news`: what the source says of this network.
    network.update = (news, view) => {
        takeFaults(news);
        takeSeconds(news.seconds, news.now);
        news.ways.forEach((request, i) => takeRequest(request, view, (i * 500) / news.ways.length));
        takeAddresses(news.nodes);
        network.views = Object.fromEntries(inState(network, 'runs').filter((name) => news.nodes[name]?.sees).map((name) => [name, news.nodes[name].sees]));
    };
    network.draw = (view, largestRate) => {
        network.element.classList.toggle('waits', !network.known && view !== 'growth');
        VIEWS[view](largestRate);
    };
    network.beginStep = () => {
        Object.assign(network, { change: null, price: NO_PRICE });
        drawing.clearDots();
    };
    return network;
}
