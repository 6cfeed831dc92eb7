// The drawing of one cluster: its computers and links, the people around them, and their requests as dots. It is told what is true,
// and draws just that.
import { html, setText, svg } from './api.js';
import { dotsOver } from './ways.js';
import { say } from './words.js';

const [WIDTH, HEIGHT] = [480, 320];
const viewBox = `0 0 ${WIDTH} ${HEIGHT}`;
const PEOPLE = [[24, 52], [24, 160], [24, 268], [456, 52], [456, 160], [456, 268]]; // first those left of a cut

export const ipAddress = (octet) => say('ip', octet);

// n2 and n3 are beyond the wall, the hub and the larger half on this side.
const WALLED_CUT = '2,3/1,4,5';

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

// A screen on its foot. The invisible circle makes it large enough for a finger.
function computer(hub) {
    const [wide, high] = hub ? [116, 64] : [78, 54];
    const word = svg('text', { class: 'name', y: hub ? -3 : -2 });
    return svg('g', { class: `computer${hub ? ' hub' : ''}`, role: 'button', tabindex: 0 },
        svg('circle', { class: 'reach', r: 48 }),
        svg('path', { class: 'foot', d: `M${-wide / 5} ${high / 2 + 7}h${wide / 2.5}M0 ${high / 2}v7` }),
        svg('rect', { x: -wide / 2, y: -high / 2, width: wide, height: high, rx: 8 }), word, ' ',
        svg('text', { class: 'state', y: hub ? 17 : 14 }), ' ', svg('text', { class: 'address', y: high / 2 + 22 }));
}

const person = ([x, y]) => svg('g', { class: 'person', transform: `translate(${x} ${y})` },
    svg('circle', { r: 5.5, cy: -7 }), svg('path', { d: 'M-9 9a9 9 0 0 1 18 0z' }));

// `network` is the state that panel.js keeps, and `flip` switches a computer off or on.
export function makeDrawing(network, flip) {
    const { id, hub } = network;
    const links = svg('g', { class: 'links' });
    const wall = svg('path', { class: 'wall', visibility: 'hidden', d: hub ? 'M318 6V314' : 'M322 6L236 314' });
    const computers = svg('g');
    const layer = html('div', { class: 'dots', 'aria-hidden': 'true' });
    const element = html('div', { class: 'drawing' }, svg('svg', { viewBox, 'aria-hidden': 'true' }, links, wall), layer,
        svg('svg', { viewBox, role: 'group' }, ...PEOPLE.map(person), computers));
    const dots = dotsOver(layer, WIDTH);
    const drawn = new Map();
    let places = new Map();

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

    // The wall fits only one cut. `network.links` (facts.js) is optional; without it, the cut tells which links are broken.
    function drawCut() {
        const walled = network.cut === WALLED_CUT && places.size === 5;
        wall.setAttribute('visibility', walled ? 'visible' : 'hidden');
        for (const link of links.children) {
            const [a, b] = link.dataset.ends.split(' ');
            const apart = network.cut !== '' && sideOf(a) !== sideOf(b);
            const state = network.links ? network.links[link.dataset.ends] : apart && 'broken';
            link.classList.toggle('broken', state === 'broken');
            link.classList.toggle('lossy', state === 'lossy');
            link.classList.toggle('walled', state === 'broken' && walled && apart);
        }
    }

    // `octets` has the address to show below each computer, and `newest` is the one that stands out.
    function draw(octets = {}, newest = 0) {
        const names = Object.keys(network.is);
        if (names.length !== places.size || names.some((name) => !places.has(name))) arrange(names);
        drawCut();
        for (const [name, it] of drawn) {
            const on = network.is[name] === 'runs';
            const label = name === hub ? say('hub') : name;
            const state = say(network.is[name] ?? 'off');
            const caption = network.switching.has(name) ? '…' : (on ? '' : state);
            const address = octets[name] ? ipAddress(octets[name]) : '';
            setText(it.querySelector('.name'), label);
            setText(it.querySelector('.state'), caption);
            setText(it.querySelector('.address'), address);
            it.classList.toggle('off', !on);
            it.classList.toggle('worded', caption !== '');
            it.classList.toggle('changed', octets[name] === newest);
            it.setAttribute('aria-label', `${label} ${address || state}, ${say(id).toLowerCase()}`);
        }
    }

    // Sends the dots of a traced request from one of the people on its side. See ways.js for `wait` and `legMs`.
    function showRequest(request, kind, wait, legMs) {
        const half = PEOPLE.length / 2;
        const [x, y] = PEOPLE[(request.side ? 0 : half) + Math.floor(Math.random() * half)];
        dots.show(request, (name) => (name === '' ? { x, y } : places.get(name)), wait, kind, legMs);
    }

    return { element, draw, showRequest, clearDots: dots.clear };
}
