// The panel of one of the student's clusters. It states only what the supervisor has observed.
import { html, post, setText } from '../../../../gate/lab/page/api.js';
import { makeDrawing } from '../../../../gate/lab/page/network.js';
import { listOf, say } from '../../../../gate/lab/page/words.js';
import { text } from './texts.js';

const CLASSES = { server: 'Server', hub: 'Hub', peers: 'Peer' };
const CLICKS = { running: 'kill', paused: 'resume', killed: 'start', crashed: 'start' };
const SPREAD_MS = 400; // The dots of one poll start within this time.

const nameOf = (id) => `n${id}`;
const namesOf = (nodes) => listOf(nodes.map(({ id }) => nameOf(id)));

// Puts a sampled request into the form of Gureum's traces, which ways.js draws.
function requestOf({ entry, end, messages }) {
    const by = nameOf(entry);
    const asked = [entry, ...messages.filter(([from]) => from === entry).map(([, to]) => to)];
    const answered = [entry, ...messages.filter(([, to]) => to === entry).map(([from]) => from)];
    const steps = (kind, ids) => ids.map((id) => ({ kind, by, node: nameOf(id) }));
    return { end, side: Math.round(Math.random()), trace: [...steps('send', [entry]), ...steps('ask', asked), ...steps('answer', answered)] };
}

function factsOf({ nodes, cut, joining, requests, failed, stale }) {
    const facts = [html('li', {}, requests ? text('share', requests - failed, requests) : text(joining ? 'joining' : 'measuring'))];
    if (stale) facts.push(html('li', { class: 'problem' }, text('stale', stale)));
    for (const state of ['killed', 'paused']) {
        const found = nodes.filter((node) => node.state === state);
        if (found.length) facts.push(html('li', {}, text(state, namesOf(found))));
    }
    if (cut) facts.push(html('li', {}, text('cut', cut)));
    for (const error of new Set(nodes.map((node) => node.error).filter(Boolean))) {
        const found = nodes.filter((node) => node.error === error);
        facts.push(html('li', {}, html('span', { class: 'problem' }, text('crashed', namesOf(found))), html('pre', { lang: 'en', tabindex: 0 }, error)));
    }
    return facts;
}

export function makePanel(design) {
    const network = { id: design === 'peers' ? 'ring' : 'centre', hub: design === 'peers' ? undefined : 'n1', is: {}, cut: '', switching: new Set() };
    const drawing = makeDrawing(network, flip);
    const [title, idea, figure, unit] = [html('h2'), html('p', { class: 'idea' }), html('strong'), html('span')];
    const facts = html('ul', { class: 'facts' });
    const element = html('section', { class: 'network', id: design },
        html('div', { class: 'top' }, html('div', {}, title, idea), html('p', { class: 'figure' }, figure, unit)),
        html('div', { class: 'picture' }, drawing.element), facts);
    let nodes = [];
    let drawnSamples = [];
    let complaint = '';

    async function flip(_, name) {
        const command = CLICKS[nodes.find(({ id }) => nameOf(id) === name).state];
        if (!command || network.switching.has(name)) return;
        network.switching.add(name);
        drawing.draw();
        complaint = await post(`${command}?design=${design}&word=${name}`).then(({ message }) => message, () => '');
        network.switching.delete(name);
    }

    // An unchanged list stays, so that the student can select and scroll a traceback.
    function drawFacts(items) {
        const list = html('ul', { class: 'facts' }, ...items);
        if (!list.isEqualNode(facts)) facts.replaceChildren(...items);
    }

    // `cluster` is undefined if the design does not run.
    function update(cluster, starting) {
        const { requests = 0, failed = 0, samples = [], cut = '' } = cluster ?? {};
        nodes = cluster?.nodes ?? [];
        if (nodes.every(({ state }) => state === 'running') || nodes.some(({ error }) => error)) complaint = ''; // A traceback says more.
        Object.assign(network, { cut, is: Object.fromEntries(nodes.map(({ id, state }) => [nameOf(id), state === 'running' ? 'runs' : 'off'])) });
        setText(title, text(design));
        setText(idea, cluster ? text(`${network.id}Idea`) : (starting ? text('starting') : text('unwritten', CLASSES[design])));
        setText(figure, requests ? say('percent', Math.floor((100 * (requests - failed)) / requests)) : '–');
        setText(unit, say('answered'));
        figure.className = failed ? 'bad' : '';
        for (const part of [figure.parentElement, drawing.element, facts]) part.hidden = !cluster;
        if (!cluster) return;
        drawFacts([...factsOf(cluster), ...(complaint ? [html('li', { class: 'problem', lang: 'en' }, complaint)] : [])]);
        drawing.draw();
        for (const sample of samples.filter(({ number }) => !drawnSamples.includes(number))) {
            drawing.showRequest(requestOf(sample), sample.end, Math.random() * SPREAD_MS);
        }
        drawnSamples = samples.map(({ number }) => number);
    }

    return { element, update };
}
