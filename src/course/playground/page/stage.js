// The picture: clients and nodes on an ellipse, the links between nodes, and the messages in flight.
import { byId, element, setText, showList } from './dom.js';
import { describeHints, describeRequest, describeSkew, partyName, verbOf } from './phrases.js';
import { progress } from './recording.js';
import { ageOf } from './rows.js';
import { CLIENTS, NODES, partyOf } from './state.js';

// From 0 to 1 across the room that the cards' centres can use. Nodes come first, then clients.
const PLACES = [[0, 0.7], [0.5, 1], [1, 0.7], [1, 0.33], [0, 0.33], [0.2, 0], [0.8, 0]];
const HUB_PLACES = [[0.5, 0.38], [0, 0.66], [0.2, 1], [0.8, 1], [1, 0.66], [0.1, 0], [0.9, 0]];
const BEND = 0.45; // Paths bend towards the middle, where there is room for labels.
const NEIGHBOUR_BEND_PX = 210;
const LANE_PX = 16; // Opposite directions use separate lanes.
const NARROW = matchMedia('(max-width: 620px)'); // as in style.css
const GRID_PX = 6; // between the places that are tried for a label

const cards = new Map();

export function buildStage() {
    PLACES.forEach((_, i) => {
        const party = i + 1;
        const parts = Object.fromEntries(['role', 'value', 'version', 'note', 'hint'].map((name) => [name, element('span', { className: name })]));
        const name = element('b', { textContent: partyName(party) });
        const box = element('div', { id: `party${party}`, role: 'listitem' }, element('span', { className: 'name' }, name, ' ', parts.role),
            element('span', { className: 'stored' }, parts.value, parts.version), parts.note, parts.hint);
        cards.set(party, { box, ...parts });
        byId('parties').append(box);
    });
}

function drawNode(card, number, frame) {
    const [node, rows] = [frame.nodes.get(number), frame.rows.get(frame.key)];
    const [row, doubt] = [rows.get(number), node.doubt];
    card.box.className = ['card', number === frame.hub && 'hub', node.replica && 'replica', node.down && 'down', node.isolated && 'isolated',
        frame.narrated.parties.includes(number) && 'narrated'].filter(Boolean).join(' ');
    setText(card.role, number === frame.hub ? `hub${node.replica ? ', replica' : ''}` : node.replica ? 'replica' : `fallback ${node.rank || ''}`.trim());
    setText(card.hint, describeHints(frame.hintsAt(number, frame.key)));
    card.value.className = `value ${ageOf(rows, number)}`;
    setText(card.value, row?.text || 'no value');
    setText(card.version, row?.version ? `v${row.version}` : '');
    const faults = [node.down && 'down', node.isolated && 'cut off', node.skew && `clock ${describeSkew(node.skew)}`].filter(Boolean).join(', ');
    const belief = doubt && (doubt.belief === 'dead' ? 'declared dead' : 'suspected');
    // In a network partition, every node is dead to the other side. Only a doubt on the node's own side is news.
    const doubted = doubt?.observers.some((observer) => Boolean(frame.nodes.get(observer).isolated) === Boolean(node.isolated));
    setText(card.note, [faults || (doubted && belief), row?.lock || row?.vector || (!node.down && node.paxos)].filter(Boolean).join(', '));
    for (const part of [card.value, card.note]) part.title = part.textContent; // A long text is cut short.
    card.box.title = doubt ? `${belief} by ${doubt.observers.map(partyName).join(', ')}` : '';
}

function drawClient(card, party, action, frame) {
    const down = action?.type === 'crash';
    const request = down ? null : action;
    const result = request && frame.resultOf(request);
    card.box.className = `card client${down ? ' down' : ''}${frame.narrated.parties.includes(party) ? ' narrated' : ''}`;
    card.value.className = `value ${result ? (result.failed ? 'failed' : 'result') : 'absent'}`;
    setText(card.value, request ? result?.text ?? 'waiting …' : down ? '' : 'idle');
    setText(card.note, request ? `${verbOf(request)} ${request.value ? `“${request.value}”` : request.key}` : down ? 'down' : '');
    card.box.title = request ? describeRequest(request) : '';
}

function layOut(hub) {
    const { clientWidth: width, clientHeight: height } = byId('stage');
    const { offsetWidth: cardWidth, offsetHeight: cardHeight } = cards.get(1).box;
    const inset = Math.max(0, (width - 1.7 * height) / 2);
    const centres = new Map((hub ? HUB_PLACES : PLACES).map(([x, y], i) => [i + 1, {
        x: inset + cardWidth / 2 + x * (width - 2 * inset - cardWidth), y: cardHeight / 2 + y * (height - cardHeight),
    }]));
    for (const [party, { x, y }] of centres) cards.get(party).box.style.transform = `translate(${x - cardWidth / 2}px, ${y - cardHeight / 2}px)`;
    return { hub, centres, middle: { x: width / 2, y: height / 2 }, cardWidth, cardHeight };
}

// Points of a quadratic Bézier curve, without those that the two cards cover.
function route(layout, message) {
    const [from, to] = [layout.centres.get(message.sender), layout.centres.get(message.receiver)];
    const length = Math.hypot(to.x - from.x, to.y - from.y);
    const offCentre = Math.hypot((from.x + to.x) / 2 - layout.middle.x, (from.y + to.y) / 2 - layout.middle.y);
    const ringBend = length < 2 * layout.cardWidth ? Math.min(NEIGHBOUR_BEND_PX, layout.middle.x) / offCentre : BEND;
    const bend = layout.hub ? 0 : ringBend; // The hub occupies the middle.
    const control = {
        x: (from.x + to.x) / 2 * (1 - bend) + layout.middle.x * bend - (to.y - from.y) / length * LANE_PX,
        y: (from.y + to.y) / 2 * (1 - bend) + layout.middle.y * bend + (to.x - from.x) / length * LANE_PX,
    };
    const covers = (centre, point) => Math.abs(point.x - centre.x) < layout.cardWidth / 2 + 3 && Math.abs(point.y - centre.y) < layout.cardHeight / 2 + 3;
    const along = (axis, t) => (1 - t) ** 2 * from[axis] + 2 * t * (1 - t) * control[axis] + t ** 2 * to[axis];
    return Array.from({ length: 121 }, (_, i) => ({ x: along('x', i / 120), y: along('y', i / 120) }))
        .filter((point) => !covers(from, point) && !covers(to, point));
}

function path(className, points) {
    const made = document.createElementNS('http://www.w3.org/2000/svg', 'path');
    made.setAttribute('class', className);
    made.setAttribute('d', `M${points.map(({ x, y }) => `${x.toFixed(1)},${y.toFixed(1)}`).join('L')}`);
    return made;
}

function arrow(className, points) {
    const [before, tip] = points.slice(-2);
    const angle = Math.atan2(tip.y - before.y, tip.x - before.x);
    const barb = (turn) => ({ x: tip.x - 11 * Math.cos(angle + turn), y: tip.y - 11 * Math.sin(angle + turn) });
    return [path(className, points), path(`${className} head`, [barb(0.45), tip, barb(-0.45), barb(0.45)])];
}

function links(layout, frame) {
    const connected = (a, b) => !a.down && !b.down && Boolean(a.isolated) === Boolean(b.isolated);
    return NODES.flatMap((a) => NODES.filter((b) => a < b && (!frame.hub || a === frame.hub) && connected(frame.nodes.get(a), frame.nodes.get(b)))
        .map((b) => path('link', [layout.centres.get(a), layout.centres.get(b)])));
}

export function messageClass(message, time) {
    const role = message.reply ? 'reply' : 'request';
    return `${message.background ? 'background' : message.repair ? 'repair' : role}${time >= message.held ? ' held' : ''}`;
}

// The messages that the caption describes stand out. One that has just arrived stays in the picture as long as its caption.
function shownMessages(frame) {
    const narrated = frame.narrated.messages;
    const arrived = narrated.filter((message) => message.delivered && message.ends <= frame.narrated.time);
    return new Map([
        ...arrived.map((message) => [message, `${messageClass(message, message.sent)} arrived`]),
        ...frame.messages.map((message) => [message, `${messageClass(message, frame.time)}${narrated.includes(message) ? '' : ' aside'}`]),
    ]);
}

// Moves a label off the cards at the sides, and then up or down until it covers no label that is already placed.
function place(chip, wanted, layout, placed) {
    const size = { width: chip.offsetWidth, height: chip.offsetHeight + 2 };
    const clearance = { x: (layout.cardWidth + size.width) / 2 + 2, y: (layout.cardHeight + size.height) / 2 };
    const side = NODES.map((node) => layout.centres.get(node)).find((centre) => Math.abs(centre.x - layout.middle.x) > clearance.x
        && Math.abs(centre.x - wanted.x) < clearance.x && Math.abs(centre.y - wanted.y) < clearance.y);
    const point = side ? { x: side.x + Math.sign(layout.middle.x - side.x) * clearance.x, y: wanted.y } : wanted;
    const isFree = (y) => placed.every((other) => Math.abs(other.x - point.x) > (other.width + size.width) / 2 || Math.abs(other.y - y) >= size.height);
    const y = [0, -1, 1, -2, 2].map((rows) => point.y + rows * size.height).find(isFree) ?? point.y;
    placed.push({ x: point.x, y, width: size.width });
    chip.style.transform = `translate(${point.x - size.width / 2}px, ${y - size.height / 2}px)`;
}

// The free place nearest to `wanted`, or undefined. `taken` holds boxes, each given by its centre and size.
function freePlace(size, wanted, layout, taken) {
    const isFree = (x, y) => taken.every((box) => Math.abs(box.x - x) > (box.width + size.width) / 2 || Math.abs(box.y - y) > (box.height + size.height) / 2);
    let best;
    let nearest = Infinity;
    for (let x = size.width / 2; x <= 2 * layout.middle.x - size.width / 2; x += GRID_PX) {
        for (let y = size.height / 2; y <= 2 * layout.middle.y - size.height / 2; y += GRID_PX) {
            const distance = Math.hypot(x - wanted.x, y - wanted.y);
            if (distance < nearest && isFree(x, y)) [best, nearest] = [{ x, y, ...size }, distance];
        }
    }
    return best;
}

// A narrow picture has no room for labels on the arrows. Its messages are dots, and each different label stands beside an arrow.
// If the caption describes a message, the others get no label, which could be mistaken for that message's.
function drawLabels(layout, frame, routes, classes) {
    const narrated = frame.narrated.messages.filter((message) => routes.has(message));
    const candidates = narrated.length ? narrated : [...routes.keys()];
    const labelled = NARROW.matches ? [...new Map(candidates.map((message) => [message.label, message])).values()] : [];
    const taken = [
        ...[...layout.centres.values()].map((centre) => ({ ...centre, width: layout.cardWidth, height: layout.cardHeight })),
        ...NODES.filter((node) => frame.hintsAt(node, frame.key).length).map((node) => layout.centres.get(node))
            .map(({ x, y }) => ({ x, y: y + layout.cardHeight / 2, width: layout.cardWidth, height: layout.cardHeight / 2 })),
        ...[...routes.values()].flat().map((point) => ({ ...point, width: 12, height: 12 })),
    ];
    showList(byId('labels'), labelled, (message) => message.label, (message) => element('span', { textContent: message.label }), (label, message) => {
        const points = routes.get(message);
        label.className = classes.get(message);
        const box = freePlace({ width: label.offsetWidth, height: label.offsetHeight }, points[points.length >> 1], layout, taken);
        label.style.visibility = box ? '' : 'hidden';
        if (!box) return;
        taken.push(box);
        label.style.transform = `translate(${box.x - box.width / 2}px, ${box.y - box.height / 2}px)`;
    });
}

export function drawStage(frame, selectMessage) {
    for (const node of NODES) drawNode(cards.get(node), node, frame);
    CLIENTS.forEach((client, i) => drawClient(cards.get(partyOf(client)), partyOf(client), frame.lastActions[i], frame));
    const layout = layOut(frame.hub);
    const wires = links(layout, frame);
    const placed = [];
    const routes = new Map();
    const classes = shownMessages(frame);
    showList(byId('chips'), [...classes.keys()], (message) => `${message.id} ${message.title}`,
        (message) => element('span', { textContent: message.label, title: message.title, onclick: () => selectMessage(message) }),
        (chip, message) => {
            const points = route(layout, message);
            const className = classes.get(message);
            chip.className = `chip ${className}`;
            if (points.length < 2) return; // The window is so small that the cards overlap.
            routes.set(message, points);
            wires.push(...arrow(className, points));
            const point = points[Math.floor((0.35 + 0.4 * (message.ends <= frame.time ? 1 : progress(message, frame.time))) * points.length)];
            if (NARROW.matches) chip.style.transform = `translate(${point.x}px, ${point.y}px) translate(-50%, -50%)`;
            else place(chip, point, layout, placed);
        });
    drawLabels(layout, frame, routes, classes);
    byId('wires').replaceChildren(...wires);
}
