// The controls and lists around the picture. `commands` are the functions of main.js that change the state.
import { inList } from './captions.js';
import { button, byId, element, setText, showList } from './dom.js';
import { BUGS, CHAPTERS, MOMENTS, MOMENT_ORDER } from './moments.js';
import { FAULT_NAMES, describeHints, describeSkew, seconds, verbOf } from './phrases.js';
import { ageOf } from './rows.js';
import { messageClass } from './stage.js';
import { CLIENTS, DELAY_US, LATENCIES_MS, NODES, SETTINGS, SKEWS_MS, TOPOLOGIES, changesToMoment, hasHub } from './state.js';

const option = (value, textContent) => element('option', { value, textContent });

export function buildPanels(commands) {
    const group = ([label, names]) => element('optgroup', { label }, ...names.map((name) => option(name, MOMENTS[name].title)));
    byId('moment').append(Object.assign(option('own', 'Your own run'), { hidden: true }), option('', 'Empty cluster'), ...Object.entries(CHAPTERS).map(group));
    byId('bug').append(option('', 'No planted bug'), ...Object.entries(BUGS).map(([name, bug]) => option(name, `Plant: ${bug.title}`)));
    byId('client').append(...CLIENTS.map((client) => option(client, client)));
    byId('node').append(...NODES.map((node) => option(node, `n${node}`)));
    byId('node').value = '5';
    for (const node of NODES) {
        byId('faults').append(element('b', { textContent: `n${node}` }),
            ...['power', 'link'].map((kind) => element('button', { id: `${kind}${node}`, type: 'button', className: 'small' })));
        const clock = element('select', { id: `skew${node}`, title: `Clock skew of n${node}`, ariaLabel: `Clock skew of n${node}` }, ...SKEWS_MS.map((ms) => option(ms, describeSkew(ms))));
        clock.onfocus = commands.pause;
        clock.onchange = () => commands.act({ type: 'skew', node, skew: Number(clock.value) });
        byId('skews').append(clock);
    }
    byId('wait').before(...CLIENTS.map((client) => button(`Kill ${client}`, `Kill ${client}, the client`, () => commands.act({ type: 'crash', client }))));
    for (const name of ['n', 'r', 'w']) byId(name).append(...NODES.map((count) => option(count, count)));
    byId('latency').append(...LATENCIES_MS.map((ms) => option(ms, `${ms} ms`)));
    byId('topology').append(...Object.entries(TOPOLOGIES).map(([name, text]) => option(name, text)));
    byId('keys').tHead.rows[0].append(...NODES.map((node) => element('th', { textContent: `n${node}` })));
}

function drawQuorums(state) {
    for (const name of SETTINGS) byId(name).value = state[name];
    for (const size of [...byId('r').options, ...byId('w').options]) size.disabled = Number(size.value) > state.n;
    setText(byId('intersection'), state.r + state.w > state.n ? 'R + W > N: strict quorums intersect' : 'R + W ≤ N: a read can miss a write');
}

// An example's text and task describe the original run, so they give way when the user changes that run.
function describeRun(state) {
    const moment = MOMENTS[state.moment];
    if (!moment) return { text: state.actions.length ? 'The address of this page holds the whole run.' : 'Send a request with Put, or choose an example.' };
    const changes = changesToMoment(state);
    if (changes.size === 0) return moment;
    const sequel = moment.sequels?.[[...changes.keys()].join()] ?? 'Compare the results with those of the original.';
    return { text: `You have changed this example: ${inList([...changes.values()])}. ${sequel}` };
}

// The legend leaves out what the run never shows.
function drawLegend(state, recording) {
    const shown = {
        hint: recording.marks.some((mark) => mark.kind === 'hinted'),
        repair: recording.messages.some((message) => message.repair && !message.background),
        held: recording.messages.some((message) => message.held < Infinity),
        background: state.background,
    };
    for (const [name, isShown] of Object.entries(shown)) byId(`${name}-legend`).hidden = !isShown;
}

// These parts change only when the run changes, not while time passes.
export function drawSettings(state, recording) {
    const moment = MOMENTS[state.moment];
    byId('moment').value = state.moment || (state.actions.length ? 'own' : '');
    setText(byId('moment-label'), moment ? `Example ${MOMENT_ORDER.indexOf(state.moment) + 1} of ${MOMENT_ORDER.length}` : 'Example');
    const { text, task = '' } = describeRun(state);
    setText(byId('moment-text'), text);
    byId('task').hidden = !task;
    setText(byId('task-text'), task);
    byId('next').hidden = !moment;
    setText(byId('shown-key'), state.key);
    byId('node').disabled = hasHub(state);
    drawLegend(state, recording);
    drawQuorums(state);
    byId('diagram').checked = byId('stage').hidden = byId('subject').hidden = state.diagram;
    byId('sequence').hidden = !state.diagram;
    byId('bug').value = state.bug;
    const bug = BUGS[state.bug || moment?.bug];
    byId('bug-about').hidden = !bug;
    byId('unexposed').hidden = !state.bug || recording.verdicts.some((verdict) => verdict.kind === 'violated');
    setText(byId('bug-about'), bug ? `The bug “${bug.title}” is ${state.bug ? `on. ${bug.text}` : 'off.'}` : '');
    byId('background').checked = state.background;
    if (document.activeElement !== byId('key')) byId('key').value = state.key;
}

function drawFaults(frame, commands) {
    const draw = (id, node, active, type) => {
        const text = FAULT_NAMES[type];
        const target = byId(`${id}${node}`);
        setText(target, text);
        target.setAttribute('aria-label', `${text} n${node}`);
        target.classList.toggle('active', Boolean(active));
        target.onclick = () => commands.act({ type, node });
    };
    for (const [node, { down, isolated, skew = 0 }] of frame.nodes) {
        byId(`skew${node}`).value = skew;
        draw('power', node, down, down ? 'restart' : 'kill');
        draw('link', node, isolated, isolated ? 'reconnect' : 'isolate');
    }
}

// The picture shows one key. A run with several keys also gets a table of all disks.
function drawKeys(recording, frame) {
    const create = (key) => element('tr', {}, element('th', { scope: 'row', textContent: key }), ...NODES.map(() => element('td')));
    byId('keys').hidden = recording.keys.length < 2;
    showList(byId('keys').tBodies[0], recording.keys, (key) => key, create, (line, key) => {
        const rows = frame.rows.get(key);
        for (const node of NODES) {
            const { text, lock } = rows.get(node) ?? {};
            line.cells[node].className = `value ${ageOf(rows, node)}${lock ? ' locked' : ''}`;
            setText(line.cells[node], [text, lock, describeHints(frame.hintsAt(node, key))].filter(Boolean).join(', ') || (recording.placement.get(key)?.includes(node) ? 'no value' : ''));
        }
    });
}

function drawFlight(frame, commands) {
    const create = (message) => element('li', { id: `message${message.id}` },
        element('i'), element('span', { textContent: message.title }),
        button('Drop', `Drop ${message.title}`, () => commands.disturb('drop', message)),
        button('Delay', `Delay by ${DELAY_US / 1e6} s: ${message.title}`, () => commands.disturb('delay', message)));
    showList(byId('flight'), frame.messages, (message) => `${message.id} ${message.title}`, create, (item, message) => {
        item.lastChild.hidden = frame.time >= message.held; // A blocked message waits already.
        item.firstChild.className = `chip ${messageClass(message, frame.time)}`;
    });
}

let followed = '';

// scrollIntoView would scroll the page as well.
function followCurrentAction(index) {
    const list = byId('actions');
    const item = list.children[index];
    const current = item?.textContent ?? ''; // The item grows when its result arrives.
    if (item && current !== followed) list.scrollTop = item.offsetTop - list.offsetTop - (list.clientHeight - item.offsetHeight) / 2;
    followed = current;
    list.tabIndex = list.scrollHeight > list.clientHeight ? 0 : -1; // The keyboard stops here only to scroll.
}

function describeOverlaps([first, ...others]) {
    if (!first) return '';
    return `overlaps the ${verbOf(first)} sent at ${seconds(first.time)}${others.length ? ` and ${others.length} more` : ''}`;
}

function drawActions(state, recording, frame, commands) {
    const title = (action) => recording.titles.get(action);
    const create = (action) => {
        const index = state.actions.indexOf(action);
        return element('li', {},
            element('time', { className: 'basic', textContent: seconds(action.time) }),
            button(seconds(action.time), `Go to ${seconds(action.time)}`, () => commands.seek(action.time)),
            element('span', {}, title(action), ' ', element('b'), ' ', element('small')),
            button('×', `Remove: ${title(action)}`, () => commands.remove(index)));
    };
    const marked = new Set(frame.verdicts.flatMap((verdict) => verdict.actions));
    showList(byId('actions'), state.actions, (action) => `${state.actions.indexOf(action)} ${action.time} ${title(action)}`, create, (item, action) => {
        const result = frame.resultOf(action);
        item.className = action.time > frame.time ? 'future' : marked.has(action) ? 'marked' : '';
        setText(item.querySelector('b'), result ? `→\u00a0${result.text}` : '');
        const overlaps = (recording.overlaps.get(action) ?? []).filter((other) => Math.max(other.time, action.time) <= frame.time);
        setText(item.querySelector('small'), [result && `at ${seconds(result.time)}`, describeOverlaps(overlaps)].filter(Boolean).join('; '));
    });
    followCurrentAction(state.actions.findLastIndex((action) => action.time <= frame.time));
}

// Shows the latest verdict of each kind.
function drawVerdicts(frame) {
    const latest = [...new Map(frame.verdicts.map((verdict) => [verdict.title, verdict])).values()];
    showList(byId('verdicts'), latest, (verdict) => `${verdict.time} ${verdict.title} ${verdict.text}`, (verdict) => element('p',
        { className: verdict.kind }, element('b', { textContent: `${verdict.title}.` }), ` ${verdict.text}`));
}

function drawTransport(recording, frame, playing) {
    const last = recording.steps.length - 1;
    const slider = byId('slider');
    slider.max = last;
    slider.value = frame.step;
    slider.setAttribute('aria-valuetext', `step ${frame.step} of ${last}, ${seconds(frame.time)}`);
    setText(byId('clock'), seconds(frame.time));
    setText(byId('caption'), frame.narrated.text);
    byId('prompt').hidden = playing || frame.time > 0 || last === 0;
    setText(byId('play'), playing ? 'Pause' : frame.step === last && last > 0 ? 'Replay' : 'Play');
    byId('play').classList.toggle('primary', frame.step < last);
    byId('play').setAttribute('aria-disabled', last === 0);
    byId('back').setAttribute('aria-disabled', frame.time === 0);
    byId('step').setAttribute('aria-disabled', frame.step === last);
}

export function drawPanels(state, recording, frame, playing, commands) {
    drawTransport(recording, frame, playing);
    byId('next').classList.toggle('primary', frame.step === recording.steps.length - 1);
    drawKeys(recording, frame);
    drawVerdicts(frame);
    drawFaults(frame, commands);
    drawFlight(frame, commands);
    drawActions(state, recording, frame, commands);
}
