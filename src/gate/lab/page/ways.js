// Requests as dots. Each follows the way of a real one, as its trace tells it: from the client to a computer, on to those
// that have the key, and back. What got no answer fades where it was lost.
import { html } from './api.js';

const LEG_MS = 600; // from one place to the next
const ROUND_MS = 500; // dots end together, and go when others come: else the page itself would have work for every picture

const calm = matchMedia('(prefers-reduced-motion: reduce)');

const good = (step) => !step.status || step.status === 'not_found';

// The ways of one request, each as {stops, after, lost}: names of places ('' is the client), and how many legs later it begins.
export function waysOf({ trace, end }) {
    const answered = new Set(trace.filter((step) => ['answer', 'reply'].includes(step.kind) && good(step)).map((step) => step.node));
    const asked = trace.filter((step) => ['ask', 'hedge', 'hint'].includes(step.kind));
    const centre = asked.at(-1)?.by ?? '';
    const direct = centre === 'client';
    const tried = new Set(trace.filter((step) => ['send', 'lost'].includes(step.kind)).map((step) => step.node));
    const failed = end === 'failed';
    const ways = [...tried].filter((name) => !answered.has(name) || failed).map((name) => ({ stops: ['', name], after: 0, lost: true }));
    if (failed || !asked.length) return ways;
    const after = ways.length ? 1 : 0;
    const others = [...new Set(asked.filter((step) => step.by === centre && step.node !== centre).map((step) => step.node))];
    const back = others.filter((name) => answered.has(name));
    for (const name of others) {
        const returns = answered.has(name);
        if (direct) ways.push({ stops: returns ? ['', name, ''] : ['', name], after });
        else if (name === back[0]) ways.push({ stops: ['', centre, name, centre, ''], after });
        else ways.push({ stops: returns ? [centre, name, centre] : [centre, name], after: after + 1 });
    }
    if (!direct && !back.length) ways.push({ stops: ['', centre, ''], after });
    return ways;
}

// How many legs pass until the request first reaches the place `name`. It is 0 if the request does not go there.
export function legsUntil(request, name) {
    const arrivals = waysOf(request).filter(({ stops }) => stops.indexOf(name) > 0).map(({ stops, after }) => after + stops.indexOf(name));
    return arrivals.length ? Math.min(...arrivals) : 0;
}

// A layer of dots over a drawing whose `width` units are as wide as the layer.
export function dotsOver(layer, width) {
    const dots = new Map(); // and the motion of each
    let scale = 1;
    new ResizeObserver(() => {
        const before = scale;
        scale = layer.clientWidth / width;
        if (Math.abs(scale - before) > 0.05) clear(); // The dots on their way would miss their stops.
    }).observe(layer);

    // `wait`: ms before it begins. It is not seen before, nor after its last stop, unless it `stays` there.
    function run({ stops, lost, stays }, place, kind, wait, legMs = LEG_MS) {
        const leg = legMs * (lost ? 2 : 1);
        const now = document.timeline.currentTime;
        const duration = Math.ceil((now + wait + leg * (stops.length - 1)) / ROUND_MS) * ROUND_MS - now;
        const frames = stops.map((name, i) => {
            const { x, y } = place(name);
            return { offset: Math.min(1, (wait + i * leg) / duration), transform: `translate(${x * scale}px, ${y * scale}px)`, opacity: lost && i === stops.length - 1 ? 0 : 1 };
        });
        const unseen = (frame, offset) => [{ ...frame, opacity: 0 }, { ...frame, opacity: 0, offset }];
        const dot = html('i', { class: `dot ${lost ? 'failed' : kind}` });
        layer.append(dot);
        const after = stays ? [{ ...frames.at(-1), offset: 1 }] : unseen(frames.at(-1), 1);
        const motion = dot.animate([...unseen(frames[0], 0).reverse(), ...frames, ...after], { duration, fill: 'forwards' });
        dots.set(dot, motion);
        if (calm.matches) motion.finish();
    }

    function clear(done = () => true) {
        for (const [dot, motion] of dots) {
            if (!done(motion)) continue;
            dots.delete(dot);
            dot.remove();
        }
    }

    return {
        // `place` finds where a stop is, in units; undefined: it is not drawn.
        show(story, place, wait = 0, kind = story.end, legMs = LEG_MS) {
            if (calm.matches || document.hidden) return;
            clear((motion) => motion.playState === 'finished');
            for (const way of waysOf(story)) {
                if (way.stops.every((name) => place(name))) run(way, place, kind, wait + way.after * legMs, legMs);
            }
        },
        // One step of a trace alone; it stays at its end.
        leg(step, place, kind) {
            const answers = ['answer', 'reply'].includes(step.kind);
            const stops = answers ? [step.node, step.by] : [step.by, step.node];
            if (!step.node || step.node === step.by || !stops.every((name) => place(name))) return;
            run({ stops, stays: true }, place, answers && !good(step) ? 'failed' : kind, 0);
        },
        pause() {
            for (const motion of dots.values()) motion.pause();
        },
        clear,
    };
}
