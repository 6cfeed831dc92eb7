// One of the two networks of the first page: its computers, the people around them, and the figure of the current view: requests,
// price or growth. It is told what is true and draws just that.
import { html, setText, svg } from './api.js';
import { GROWTH } from './growth.js';
import { total } from './price.js';
import { dotsOver } from './ways.js';
import { phrase, roughly, say } from './words.js';

const [WIDTH, HEIGHT] = [480, 320];
const MINUTE = 60;
const viewBox = `0 0 ${WIDTH} ${HEIGHT}`;
const COUNTED_S = 2; // the large figure follows at once
const STALE_COUNTED_S = 15; // Stale values are rare soon after a cut, so a short period would often have none.
const SETTLED_MS = 4000; // after a change: then it counts no request from before it, nor one that still waits
const PEOPLE = [[24, 52], [24, 160], [24, 268], [456, 52], [456, 160], [456, 268]]; // first those left of a cut

export const percent = (share) => `${share === 1 ? 100 : Math.min(99, Math.round(100 * share))} %`;

// n2 and n3 are beyond the wall, the hub and the larger half on this side.
export function halvesOf(is) {
    const numbers = Object.keys(is).map((name) => name.slice(1));
    const beyond = ['2', '3'].filter((number) => numbers.includes(number));
    return `${beyond}/${numbers.filter((number) => !beyond.includes(number))}`;
}

// Where computers are: round the hub, if there is one.
function placesOf(names, hub) {
    const around = names.filter((name) => name !== hub);
    const turn = hub ? Math.PI / around.length : 0;
    const [wide, high] = hub ? [196, 148] : [146, 112];
    const places = new Map(around.map((name, i) => {
        const angle = turn + (i / around.length) * 2 * Math.PI;
        return [name, { x: WIDTH / 2 + wide * Math.sin(angle), y: (hub ? 160 : 164) - high * Math.cos(angle) }];
    }));
    if (hub) places.set(hub, { x: WIDTH / 2, y: HEIGHT / 2 });
    return places;
}

// A screen on its foot.
function computer(hub) {
    const [wide, high] = hub ? [116, 64] : [78, 54];
    const word = svg('text', { class: 'name', y: hub ? -3 : -2 });
    return svg('g', { class: `computer${hub ? ' hub' : ''}`, role: 'button', tabindex: 0 },
        svg('path', { class: 'foot', d: `M${-wide / 5} ${high / 2 + 7}h${wide / 2.5}M0 ${high / 2}v7` }),
        svg('rect', { x: -wide / 2, y: -high / 2, width: wide, height: high, rx: 8 }), word, ' ',
        svg('text', { class: 'state', y: hub ? 17 : 14 }));
}

const person = ([x, y]) => svg('g', { class: 'person', transform: `translate(${x} ${y})` },
    svg('circle', { r: 5.5, cy: -7 }), svg('path', { d: 'M-9 9a9 9 0 0 1 18 0z' }));

// Both charts have the same scale.
function growthRow(rate) {
    const bar = html('i');
    bar.style.setProperty('--share', rate / Math.max(...GROWTH.centre, ...GROWTH.ring));
    return html('li', {}, html('span'), bar, html('b'));
}

// `id` is 'centre' or 'ring'.
export function makeNetwork(id, hub, flip) {
    const links = svg('g', { class: 'links' });
    const wall = svg('path', { class: 'wall', visibility: 'hidden', d: hub ? 'M318 6V314' : 'M322 6L236 314' });
    const computers = svg('g');
    const layer = html('div', { class: 'dots', 'aria-hidden': 'true' });
    const figure = html('strong', {}, '–');
    const unit = html('span');
    const remark = html('small');
    const progress = html('progress', { class: 'for-price', 'data-label': 'controlMessages' });
    const chart = html('ul', { class: 'chart for-growth' }, ...GROWTH[id].map(growthRow));
    const bars = ['answered', 'old', 'failed'].map((name) => svg('path', { class: name }));
    const minute = svg('svg', { class: 'minute for-requests', viewBox: `0 0 ${MINUTE * 8} 40`, preserveAspectRatio: 'none', role: 'img', 'data-label': 'lastMinute' }, ...bars);
    const element = html('section', { class: 'network', 'data-label': id },
        html('div', { class: 'top' }, html('div', {}, phrase('h2', id), phrase('p', `${id}Idea`, { class: 'idea' })),
            html('p', { class: 'figure' }, figure, html('span', {}, unit, remark))),
        html('div', { class: 'picture' }, chart, html('div', { class: 'drawing' }, svg('svg', { viewBox, 'aria-hidden': 'true' }, links, wall), layer,
            svg('svg', { viewBox, role: 'group' }, ...PEOPLE.map(person), computers))),
        html('p', { class: 'past' }, phrase('span', 'lastMinute', { class: 'for-requests' }), minute, progress));
    const dots = dotsOver(layer, WIDTH);
    const drawn = new Map();
    let places = new Map();
    let shape = '';
    let shown = '';
    const network = { id, element, hub, is: {}, cut: '', answered: null, stale: 0, changed: 0, switching: new Set() };

    function arrange(names) {
        places = placesOf(names, hub);
        drawn.clear();
        links.replaceChildren();
        for (const [a, from] of places) {
            for (const [b, to] of places) {
                if (a < b && (!hub || a === hub || b === hub)) links.append(svg('path', { d: `M${from.x} ${from.y}L${to.x} ${to.y}`, 'data-ends': `${a} ${b}` }));
            }
        }
        computers.replaceChildren(...[...places].map(([name, { x, y }]) => {
            const it = computer(name === hub);
            const press = () => flip(network, name);
            it.setAttribute('transform', `translate(${x} ${y})`);
            it.addEventListener('click', press);
            it.addEventListener('keydown', (event) => {
                if (event.key !== 'Enter' && event.key !== ' ') return;
                event.preventDefault();
                press();
            });
            drawn.set(name, it);
            return it;
        }));
    }

    const sideOf = (name) => network.cut.split('/').findIndex((part) => part.split(',').includes(name.slice(1)));

    // Of another cut, ordered elsewhere, only the lines that are left show it.
    function drawCut() {
        wall.setAttribute('visibility', network.cut && network.cut === halvesOf(network.is) ? 'visible' : 'hidden');
        for (const link of links.children) {
            const [a, b] = link.dataset.ends.split(' ');
            link.classList.toggle('broken', network.cut !== '' && sideOf(a) !== sideOf(b));
        }
    }

    // `sent` has the control messages of each computer, if the view shows them.
    function drawComputers(sent) {
        for (const [name, it] of drawn) {
            const on = network.is[name] === 'runs';
            const label = name === hub ? say('hub') : name;
            const state = say(network.is[name] ?? 'off');
            const caption = on ? `${sent?.[name] ?? ''}` : state;
            setText(it.querySelector('.name'), label);
            setText(it.lastChild, network.switching.has(name) ? '…' : caption);
            it.classList.toggle('off', !on);
            it.classList.toggle('worded', it.lastChild.textContent !== '');
            it.setAttribute('aria-label', `${label} ${caption || state}, ${say(id).toLowerCase()}`);
        }
    }

    function drawFigure(text, unitText, tone = '', note = '') {
        setText(figure, text);
        figure.className = tone;
        setText(unit, unitText);
        setText(remark, note);
    }

    const VIEWS = {
        requests() {
            const { answered, stale } = network;
            if (answered === null) drawFigure('–', say('answered'));
            else drawFigure(percent(answered), say('answered'), answered < 0.8 ? 'bad' : '', stale ? say('staleShare', Math.max(1, Math.round(100 * stale))) : '');
            drawComputers();
        },
        price(count) {
            drawFigure(count ? `${total(count[id])}` : '–', say('controlMessages'), 'control');
            progress.value = count?.progress ?? 0;
            drawComputers(count?.[id]);
        },
        growth() {
            drawFigure(`× ${roughly(GROWTH[id].at(-1) / GROWTH[id][0])}`, say('growthFactor', GROWTH.nodes[0]));
            [...chart.children].forEach((row, i) => {
                setText(row.firstChild, say('computers', GROWTH.nodes[i]));
                setText(row.lastChild, roughly(GROWTH[id][i]));
            });
        },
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

    // `news`: what the source says of this network.
    network.update = (news) => {
        const names = Object.keys(news.lab.is);
        const next = names.join();
        if (next !== shape) arrange(names);
        shape = next;
        const truth = JSON.stringify([news.lab.is, news.lab.cut]);
        if (shown && truth !== shown) network.changed = Date.now();
        shown = truth;
        network.is = news.lab.is;
        network.cut = news.lab.cut;
        network.founded = news.lab.founded;
        element.classList.toggle('waits', !news.lab.founded);
        drawCut();
        takeSeconds(news.seconds, news.now);
        news.ways.forEach((story, i) => {
            const half = PEOPLE.length / 2;
            const [x, y] = PEOPLE[(story.side ? 0 : half) + Math.floor(Math.random() * half)];
            dots.show(story, (name) => (name === '' ? { x, y } : places.get(name)), (i * 500) / news.ways.length);
        });
    };
    network.draw = (view, count) => VIEWS[view](count);
    network.whole = () => !network.cut && !network.off().length;
    network.settled = () => Date.now() > network.changed + SETTLED_MS;
    network.off = () => Object.keys(network.is).filter((name) => network.is[name] !== 'runs');
    return network;
}
