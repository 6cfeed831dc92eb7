// The ring: its virtual nodes as ticks, and a key's position among them. The nodes are drawn inside, in the order of their names, because a
// node has no single position on the ring. Between the nodes run the paths of requests and the faults of the network.
import { byId, html, setText, svg } from './api.js';
import { colourOf, currentRing, positionOf } from './placement.js';
import { dotsOver } from './ways.js';

export const SIGNS = { alive: '✓', suspect: '?', dead: '✕', joining: '+', leaving: '→', stopped: '–', unknown: '…' };

const ARC = 274; // The radius of the ring.
const TICK = 10; // Half the length of a virtual node's tick.
const HALF = 320; // of the drawing
const LABEL_MAX = 16; // The characters that fit beside the ring.

const element = byId('ring');
const areas = svg('g');
const ticks = svg('g', { class: 'vnodes' });
const keyMark = svg('g');
const faults = svg('g');
const steps = svg('g');
const nodes = svg('g');
const knife = svg('line', { class: 'knife', hidden: true });
const middle = svg('text', { class: 'middle' });
element.append(svg('circle', { class: 'circle', r: ARC }), areas, ticks, keyMark, faults, steps, middle, nodes, knife);
const dots = dotsOver(byId('ring-dots'), 2 * HALF);

const drawn = new Map(); // by name: its elements, and where it is
let shape = '';
let chosen = '';
let listeners = { choose() {}, cut() {} };

let radius = 215; // of the circle of nodes, inside the ring
let angleOf = () => 0; // Node i lies between angleOf(i) and angleOf(i + 1).

const at = (angle, distance) => [distance * Math.sin(angle), -distance * Math.cos(angle)];

// One that "left" has stopped in peace, and is a member still.
const spoken = (state) => (state === 'left' ? 'stopped' : state);

// What a node is, in one word: what the ring does with it, or else how the others see it.
export function wordOf(node) {
    return node.state === 'alive' && ['joining', 'leaving'].includes(node.ring) ? node.ring : spoken(node.state);
}

export function choose(name) {
    chosen = name;
    drawTicks();
    for (const [other, it] of drawn) it.group.setAttribute('aria-pressed', other === name);
    listeners.choose(name);
}

// The sides of a cut, each with the names of its nodes, that of the first node first.
export function sidesOf(view) {
    const parts = view.lab?.cut ? view.lab.cut.split('/').map((part) => part.split(',').map(Number).sort((a, b) => a - b)) : [];
    return parts.sort((a, b) => a[0] - b[0]).map((part) => part.map((number) => `n${number}`));
}

// Lines that delay or lose messages, but for those that only the cut is the cause of.
export function slowLines(view) {
    const parts = sidesOf(view);
    const apart = (a, b) => parts.some((part) => part.includes(a) !== part.includes(b));
    return view.lines.filter(({ from, to, delay, loss }) => delay || (loss && !(loss === 100 && apart(from, to))));
}

// What is true of a node: its process, and whether messages reach it. Only clusters of cluster.sh tell.
export function truthOf(name, view) {
    const is = view.lab?.is[name];
    if (is !== 'runs') return { hangs: 'paused', off: 'off' }[is] ?? '';
    if (!view.lab.cut_sites && sidesOf(view).some((part) => part.join() === name)) return 'cut off';
    return slowLines(view).filter((line) => line.from === name).length >= view.nodes.length - 1 ? 'slow' : 'runs';
}

// Arrows go round the ring.
function onKey(event, name) {
    const names = [...drawn.keys()];
    const by = { ArrowRight: 1, ArrowDown: 1, ArrowLeft: -1, ArrowUp: -1 }[event.key];
    if (event.key === 'Enter' || event.key === ' ') choose(name);
    else if (by) drawn.get(names[(names.indexOf(name) + by + names.length) % names.length]).group.focus();
    else return;
    event.preventDefault();
}

function addNode(name) {
    const group = svg('g', { class: 'node', role: 'button', tabindex: 0, 'aria-pressed': false, onclick: () => choose(name), onkeydown: (event) => onKey(event, name) });
    const it = { group, halo: svg('circle', { class: 'halo' }), circle: svg('circle'), name: svg('text', { class: 'name' }), word: svg('text'), badge: svg('circle'), belief: svg('text', { class: 'belief' }) };
    it.leader = svg('line', { class: 'leader' });
    group.style.setProperty('--node', colourOf(name));
    group.append(svg('title', {}, name), it.leader, it.halo, it.circle, it.name, ' ', it.word, ' ', it.badge, it.belief);
    nodes.append(group);
    drawn.set(name, it);
    return it;
}

// Machines are often numbered, so the end of a name matters as much as its beginning.
const shortened = (name) => (name.length > LABEL_MAX ? `${name.slice(0, LABEL_MAX / 2 - 1)}…${name.slice(-LABEL_MAX / 2)}` : name);

function setAll(target, attributes) {
    for (const [name, value] of Object.entries(attributes)) target.setAttribute(name, value);
}

// Each side of the ring has its nodes at even heights, so that their labels form rows.
function angleInRows(index, count) {
    const right = Math.ceil(count / 2);
    return index <= right ? Math.acos(1 - (2 * index) / right) : Math.PI + Math.acos(1 - (2 * (index - right)) / (count - right));
}

// The label stands outside the ring, at the height of its node.
function placeLabel(it, size, fontSize) {
    const side = it.x < 0 ? -1 : 1;
    const x = side * Math.sqrt((ARC + 2.8 * TICK) ** 2 - Math.max(Math.abs(it.y) - fontSize / 3, 0) ** 2) - it.x;
    setAll(it.name, { x, y: 0, 'font-size': fontSize, 'data-side': side < 0 ? 'left' : 'right' });
    setAll(it.leader, { x1: side * size, x2: x - side * 5 });
}

// Where everything is, which changes only with the list of nodes. Names stand in the circles if they fit, and else beside the ring.
function place(list) {
    const labelled = list.length > 19 || list.some((node) => node.name.length > 4);
    const rows = Math.ceil(list.length / 2);
    const size = Math.min(46, labelled ? 220 / (rows + 0.9) : 580 / Math.max(list.length, 4));
    const roomy = size >= 30; // A small circle has room only for the badge.
    radius = ARC - size - 30;
    angleOf = (index) => (labelled ? angleInRows(index, list.length) : (index * 2 * Math.PI) / list.length);
    document.body.classList.toggle('labelled', labelled);
    for (const [name, it] of drawn) {
        if (list.some((node) => node.name === name)) continue;
        it.group.remove();
        drawn.delete(name);
    }
    list.forEach((node, i) => {
        const it = drawn.get(node.name) ?? addNode(node.name);
        drawn.delete(node.name);
        drawn.set(node.name, it); // `drawn` has the clockwise order.
        it.from = angleOf(i);
        [it.x, it.y] = at(angleOf(i + 0.5), radius);
        it.group.style.transform = `translate(${it.x}px, ${it.y}px)`;
        it.halo.setAttribute('r', size + (roomy ? 7 : 4));
        it.circle.setAttribute('r', size);
        setText(it.name, shortened(node.name));
        if (labelled) placeLabel(it, size, Math.min(22, 1.7 * size));
        else setAll(it.name, { x: 0, y: -size * 0.15, 'font-size': size * 0.62, 'data-side': '' });
        setAll(it.word, { y: labelled ? 0 : size * 0.45, 'font-size': roomy ? size * 0.4 : 0 });
        const [x, y] = at(angleOf(i + 0.5), roomy ? size + 2 : 0);
        const badge = Math.min(13, size * 0.75);
        setAll(it.badge, { cx: x, cy: y, r: badge });
        setAll(it.belief, { x, y, 'font-size': badge * 1.4 });
    });
}

// Shades one sector for each data centre. The list of nodes is sorted by data centre.
function drawAreas(list) {
    const sites = [...new Set(list.map((node) => node.datacenter).filter(Boolean))];
    const [inner, outer, gap] = [62, ARC - TICK - 6, 0.04];
    areas.replaceChildren(...(sites.length > 1 ? sites : []).flatMap((site) => {
        const from = angleOf(list.findIndex((node) => node.datacenter === site)) + gap;
        const to = angleOf(list.findLastIndex((node) => node.datacenter === site) + 1) - gap;
        const large = Number(to - from > Math.PI);
        const d = `M${at(from, outer)}A${outer} ${outer} 0 ${large} 1 ${at(to, outer)}L${at(to, inner)}A${inner} ${inner} 0 ${large} 0 ${at(from, inner)}z`;
        const [x, y] = at((from + to) / 2, inner + 40);
        return [svg('path', { class: 'site-area', d }), svg('text', { class: 'site-name', x, y }, site)];
    }));
}

const pointAt = (position, distance) => at(position * 2 * Math.PI, distance).map((it) => it.toFixed(1)).join(' ');

// One path for each node. The ticks of the chosen node are longer, because colours cannot tell many nodes apart.
function drawTicks() {
    const ring = currentRing();
    const next = `${ring?.ring_hash} ${chosen}`;
    if (next === ticks.dataset.shown) return;
    ticks.dataset.shown = next;
    const paths = (ring?.members ?? []).map(() => '');
    for (const [token, member] of ring?.vnodes ?? []) {
        const outside = ring.members[member].name === chosen ? 2.4 * TICK : TICK;
        paths[member] += `M${pointAt(positionOf(token), ARC - TICK)}L${pointAt(positionOf(token), ARC + outside)}`;
    }
    const anyChosen = ring?.members.some(({ name }) => name === chosen);
    const width = Math.min(1.2, 2000 / (ring?.vnodes.length || 1)); // Wide ticks would hide the nodes that are drawn first.
    ticks.replaceChildren(...paths.map((d, i) => {
        const { name } = ring.members[i];
        return svg('path', { d, 'data-node': name, stroke: colourOf(name), 'stroke-width': name === chosen ? 1.6 : width, opacity: anyChosen && name !== chosen ? 0.3 : 1 });
    }));
}

// The key's position, and an arrow in the direction of the walk. The walk is too short to see here, so placement.js magnifies it.
function drawKey(key) {
    if ((key?.token ?? '') === keyMark.dataset.shown) return;
    keyMark.dataset.shown = key?.token ?? '';
    keyMark.replaceChildren();
    if (!key) return;
    const position = positionOf(key.token);
    const outside = ARC + 26;
    const [x, y] = at(position * 2 * Math.PI, outside);
    const tip = pointAt(position + 0.03, outside);
    const arrow = `M${x} ${y}A${outside} ${outside} 0 0 1 ${tip}M${pointAt(position + 0.024, outside + 7)}L${tip}L${pointAt(position + 0.024, outside - 7)}`;
    keyMark.append(svg('path', { class: 'key-tick', d: `M${pointAt(position, ARC - TICK - 6)}L${x} ${y}${arrow}` }),
        svg('circle', { class: 'key-disc', cx: x, cy: y, r: 19 }), svg('text', { class: 'key-name', x, y }, 'key'));
}

// `key` is the answer of GET /copies for the key that is shown, or null.
export function drawRing(view, key) {
    const { homes, fallbacks } = key ?? { homes: [], fallbacks: [] };
    const next = view.nodes.map((node) => `${node.name} ${node.datacenter}`).join();
    if (next !== shape) {
        place(view.nodes);
        drawAreas(view.nodes);
    }
    shape = next;
    drawTicks();
    drawKey(key);
    for (const node of view.nodes) {
        const it = drawn.get(node.name);
        const word = wordOf(node);
        const truth = truthOf(node.name, view);
        const role = homes.includes(node.name) ? ' home' : fallbacks.includes(node.name) ? ' fallback' : '';
        const label = `${node.name}, ${truth && `${truth}, seen as `}${word}, ${(node.share * 100).toFixed(0)} % of all replicas${role && `, ${role === ' home' ? 'replica' : 'fallback'} of the key`}`;
        if (it.label === label) continue;
        it.label = label;
        it.group.setAttribute('class', `node${role}`);
        it.group.setAttribute('aria-label', label);
        it.circle.setAttribute('class', `body ${truth ? `is-${truth.replace(' ', '-')}` : word}`);
        it.name.dataset.word = word;
        it.badge.setAttribute('class', `badge word-${word}`);
        setText(it.belief, SIGNS[word]);
        setText(it.word, truth || word);
    }
    drawFaults(view);
    drawMatrix(view);
}

// A cut goes from each gap between its sides to the middle. A straight line would cross the nodes of a small side.
function cutPath(view) {
    const parts = sidesOf(view);
    const side = (name) => parts.findIndex((part) => part.includes(name));
    const names = [...drawn.keys()];
    const gaps = parts.length < 2 ? [] : names.filter((name, i) => side(name) !== side(names.at(i - 1))).map((name) => at(drawn.get(name).from, ARC + 25).join(' '));
    return gaps.map((gap) => `M${gap}L0 0`).join('');
}

// Each line once for both ways.
function drawFaults(view) {
    const slow = slowLines(view);
    const lines = slow.filter(({ from, to }) => from < to || !slow.some((back) => back.from === to && back.to === from));
    const next = JSON.stringify([view.lab?.cut, lines, shape]);
    if (next === faults.dataset.shown) return;
    faults.dataset.shown = next;
    faults.replaceChildren(svg('path', { class: 'cut', d: cutPath(view) }), ...lines.flatMap(({ from, to, delay, loss }) => {
        const [a, b] = [drawn.get(from), drawn.get(to)];
        if (!a || !b) return [];
        const text = [delay && `${delay} ms`, loss && `${loss} % lost`].filter(Boolean).join(', ');
        return [svg('path', { class: 'slow', d: `M${a.x} ${a.y}L${b.x} ${b.y}` }), svg('text', { class: 'slow-text', x: (a.x + b.x) / 2, y: (a.y + b.y) / 2 - 12 }, text)];
    }));
}

// A column is one node's view of all.
function drawMatrix(view) {
    if (!byId('views').open) return;
    const names = view.nodes.map((node) => node.name);
    const head = html('tr', {}, html('th', {}, 'node'), ...names.map((name) => html('th', { scope: 'col' }, `by ${name}`)));
    const rows = view.nodes.map((node) => html('tr', {}, html('th', { scope: 'row' }, node.name), ...names.map((by) => {
        const word = spoken(node.seen_by[by]);
        return html('td', { class: `word-${word ?? 'unknown'}`, title: word ?? 'no answer' }, by === node.name ? '·' : SIGNS[word ?? 'unknown']);
    })));
    byId('matrix').replaceChildren(head, ...rows);
}

// ---- the way of a request: from the client, in the middle for once, to nodes, and between them ----

const moves = !matchMedia('(prefers-reduced-motion: reduce)').matches;

export function drawStory(trace) {
    const lines = [];
    const point = (name) => drawn.get(name) ?? { x: 0, y: 0 };
    for (const step of trace) {
        if (!['send', 'ask', 'hedge', 'hint', 'write_back', 'skip'].includes(step.kind)) continue;
        const from = step.by === 'client' || step.kind === 'send' ? { x: 0, y: 0 } : point(step.by);
        const to = point(step.node);
        const answer = trace.find((later) => ['answer', 'reply'].includes(later.kind) && later.node === step.node);
        const failed = step.kind === 'skip' || (answer?.status && answer.status !== 'not_found');
        const bend = from === to ? 0 : 0.12;
        const line = svg('path', {
            class: `step ${step.kind}${failed ? ' failed' : ''}`,
            d: `M${from.x} ${from.y}Q${(from.x + to.x) / 2 + (to.y - from.y) * bend} ${(from.y + to.y) / 2 - (to.x - from.x) * bend} ${to.x * 0.8} ${to.y * 0.8}`,
        });
        lines.push(line);
    }
    steps.replaceChildren(svg('circle', { class: 'you', r: 7 }), ...lines);
    setText(middle, '');
    lines.forEach((line, i) => setTimeout(() => line.classList.add('shown'), moves ? 60 + i * 250 : 0));
}

export function clearStory(text) {
    steps.replaceChildren();
    setText(middle, text);
}

// ---- cutting: the nodes on each side of a line that is drawn through the ring ----

function pointer(event) {
    const p = new DOMPoint(event.clientX, event.clientY).matrixTransform(element.getScreenCTM().inverse());
    return [p.x, p.y];
}

function sides([x1, y1], [x2, y2]) {
    const groups = [[], []];
    for (const [name, it] of drawn) groups[(x2 - x1) * (it.y - y1) - (y2 - y1) * (it.x - x1) > 0 ? 0 : 1].push(name);
    return Math.hypot(x2 - x1, y2 - y1) > radius && groups[0].length && groups[1].length ? groups : null;
}

export function listen(to, mayCut) {
    let from = null;
    listeners = to;
    element.addEventListener('pointerdown', (event) => {
        if (!mayCut() || event.pointerType === 'touch' || event.target.closest('.node')) return; // a finger scrolls
        from = pointer(event);
        element.setPointerCapture(event.pointerId);
    });
    element.addEventListener('pointermove', (event) => {
        if (!from) return;
        const [x, y] = pointer(event);
        for (const [name, value] of [['x1', from[0]], ['y1', from[1]], ['x2', x], ['y2', y]]) knife.setAttribute(name, value);
        knife.removeAttribute('hidden');
    });
    const end = (event) => {
        const groups = from && event.type === 'pointerup' && sides(from, pointer(event));
        from = null;
        knife.setAttribute('hidden', '');
        if (groups) listeners.cut(groups);
    };
    element.addEventListener('pointerup', end);
    element.addEventListener('pointercancel', end);
}

export const chosenNode = () => chosen;

// ---- requests of the load, as they travel ----

let paused = false;
let waiting = null; // the newest, to be taken step by step
let taken = 0;

const placeOf = (name) => {
    const it = name === '' || name === 'client' ? { x: 0, y: 0 } : drawn.get(name);
    return it && { x: it.x + HALF, y: it.y + HALF };
};

export function drawWays(stories) {
    if (paused) waiting = waiting ?? stories.at(-1);
    else stories.forEach((story, i) => dots.show(story, placeOf, (i * 500) / stories.length));
}

function pause() {
    paused = !paused;
    waiting = null;
    taken = 0;
    if (paused) dots.pause();
    else dots.clear();
    setText(byId('pause'), paused ? 'Resume the requests' : 'Pause the requests');
    byId('step').disabled = !paused;
    setText(byId('step-text'), '');
}

function takeStep() {
    if (!waiting) {
        setText(byId('step-text'), 'There has been no request since the pause. Start the requests, or wait a moment.');
        return;
    }
    const it = waiting.trace[taken];
    taken++;
    dots.clear();
    dots.leg(it, placeOf, waiting.end);
    setText(byId('step-text'), `${waiting.op}, ${taken} of ${waiting.trace.length}: ${/^(client|n\d+ answers)/.test(it.text) ? '' : `${it.by} `}${it.text}`);
    if (taken < waiting.trace.length) return;
    waiting = null;
    taken = 0;
}

byId('pause').addEventListener('click', pause);
byId('step').addEventListener('click', takeStep);

// ---- every sign ----

const LEGEND = [
    ['The ring', [['tick', '', 'virtual node'], ['is halo', '', 'replica of the key']]],
    ['Badges: the state that other nodes see', Object.entries(SIGNS).filter(([word]) => word !== 'unknown').map(([word, sign]) => [`word-${word}`, sign, word])],
    ['Outlines: the actual state', [['is runs', '', 'runs'], ['is paused', '', 'paused, slow, cut off'], ['is off', '', 'off']]],
    ['Lines', [['line cut', '', 'network partition'], ['line slow', '', 'slow or lossy link'], ['line hint', '', 'hinted handoff'], ['line failed', '', 'no answer']]],
    ['Dots are requests', [['spot ok', '', 'answered'], ['spot old', '', 'stale or missing value'], ['spot failed', '', 'failed'], ['spot you', '', 'the client']]],
];
byId('legend').append(...LEGEND.map(([title, signs]) => html('div', {}, html('dt', {}, title),
    ...signs.map(([style, sign, word]) => html('dd', {}, html('b', { class: style, 'aria-hidden': true }, sign), ` ${word}`)))));
