// Holds the state. A change to the actions simulates the whole run again; a change of time only draws another frame.
import { controlsAreShown, restoreControls, showControls, toggleControls } from './controls.js';
import { byId, setText } from './dom.js';
import { MOMENT_ORDER } from './moments.js';
import { listedPages, navigation } from './navigation.js';
import { buildPanels, drawPanels, drawSettings } from './panels.js';
import { frameAt, parseRecording } from './recording.js';
import { buildSequence, drawSequence } from './sequence.js';
import { load, record } from './simulator.js';
import { buildStage, drawStage } from './stage.js';
import {
    ACTIONS_MAX, FIELDS, FRAGMENT_MAX, InputError, SETTINGS, TIME_MAX_US,
    compileScript, emptyState, endOf, formatFragment, momentState, parseField, parseFields, parseFragment,
} from './state.js';

const WAIT_US = 10e6;
const SLOW_MOTION = 150;
const STEP_MS = { min: 350, max: 1000 }; // of real time, however much simulated time lies between two steps
const URL_DELAY_MS = 400; // Browsers limit how often a page may change its address.
const LINK_RESERVE = 400; // These characters of a link are kept for later changes to the key, the time and the settings.

let module = null;
let state = null;
let recording = null;
let animation = 0; // the id of the next animation frame; 0: paused
let urlTimer = 0;
let queue = Promise.resolve();

const commands = { act, disturb, pause, remove, seek };

function show(id, text) {
    byId(id).hidden = !text;
    setText(byId(id), text);
}

function draw() {
    const frame = frameAt(recording, state);
    if (state.diagram) drawSequence(recording, frame, seek);
    else drawStage(frame, selectMessage);
    drawPanels(state, recording, frame, animation !== 0, commands);
}

// ---- the URL ----

const link = () => new URL(`#${formatFragment(state)}`, location.href).href;

function saveTimeSoon() {
    clearTimeout(urlTimer);
    urlTimer = setTimeout(() => history.replaceState(null, '', link()), URL_DELAY_MS);
}

async function share() {
    pause();
    history.replaceState(null, '', link());
    try {
        await navigator.clipboard.writeText(link());
        setText(byId('share'), 'Copied');
    } catch {
        setText(byId('share'), 'Copy the address bar'); // Plain HTTP pages have no access to the clipboard.
    }
    setTimeout(() => setText(byId('share'), 'Copy link'), 3000);
}

async function openLink() {
    const fragment = location.hash.slice(1);
    let next = momentState(MOMENT_ORDER[0]);
    let problem = '';
    try {
        if (fragment) next = parseFragment(fragment);
    } catch (error) {
        if (!(error instanceof InputError)) throw error;
        problem = `This link cannot be opened. ${error.message} Ask for the link again, or start with the example below.`;
    }
    await simulate(next);
    byId('key').value = state.key;
    byId('strict').checked = hasStrictRequests();
    show('error', problem);
}

// ---- time ----

function stop() {
    cancelAnimationFrame(animation);
    animation = 0;
    clearTimeout(urlTimer);
}

function seek(time) {
    stop();
    state.time = time;
    saveTimeSoon();
    draw();
}

function pause() {
    if (animation) seek(state.time);
}

const nextStep = () => recording.steps.find((step) => step.time > state.time);

// The caption that is shown stays for at least `readingMs`.
function playStep(readingMs) {
    const from = state.time;
    const next = nextStep();
    if (!next) {
        seek(from);
        return;
    }
    const to = next.time;
    const duration = Math.min(STEP_MS.max, Math.max(STEP_MS.min, (to - from) / 1000 * SLOW_MOTION));
    const began = performance.now() + Math.max(0, readingMs - duration);
    const pauses = next !== recording.steps.at(-2) && recording.verdicts.some((verdict) => verdict.time === to);
    const tick = () => {
        const elapsed = Math.max(0, performance.now() - began) / duration;
        const glides = !matchMedia('(prefers-reduced-motion: reduce)').matches;
        state.time = elapsed >= 1 ? to : from + (glides ? Math.floor((to - from) * elapsed) : 0);
        if (elapsed < 1) animation = requestAnimationFrame(tick);
        else if (pauses) seek(to);
        else playStep(next.readingMs);
        draw();
    };
    animation = requestAnimationFrame(tick);
}

function play(readingMs = 0) {
    stop();
    playStep(readingMs);
    draw();
}

function togglePlay() {
    if (animation) {
        pause();
        return;
    }
    const replays = !nextStep();
    if (replays) state.time = 0;
    play(replays ? recording.steps[0].readingMs : 0);
}

// ---- changes to the run ----

// Changes run one after another, so that each one starts from the result of the one before.
function enqueue(task) {
    queue = queue.then(task).catch((error) => {
        show(error instanceof InputError ? 'refusal' : 'error', error.message);
        if (error instanceof InputError) byId('refusal').scrollIntoView({ block: 'nearest' });
    });
}

async function simulate(next) {
    const script = compileScript(next);
    const output = await record(module, script.text);
    stop();
    recording = parseRecording(next, script, output);
    state = { ...next, time: Math.min(next.time, endOf(next.actions)) };
    show('error', '');
    show('refusal', '');
    if (!state.moment) showControls(true); // A run that is no example is there to be changed.
    drawSettings(state, recording);
    draw();
}

// The browser's Back button undoes a change.
function hasStrictRequests() {
    return state.actions.some((action) => action.quorum === 'strict');
}

async function change(fields) {
    await simulate({ ...state, ...fields });
    history.pushState(null, '', link());
}

// The action happens after everything that is shown. Later actions stay, so an example can be run with one difference.
function insert(action, afterUs = 1) {
    const time = state.time + afterUs;
    if (state.actions.length >= ACTIONS_MAX || time > TIME_MAX_US) {
        throw new InputError(`A run is limited to ${ACTIONS_MAX} actions and ${TIME_MAX_US / 1e6} s. Remove an action, or choose “Empty cluster”.`);
    }
    const actions = [...state.actions, { ...action, time }].sort((a, b) => a.time - b.time);
    if (formatFragment({ ...state, actions }).length > FRAGMENT_MAX - LINK_RESERVE) {
        throw new InputError('The run no longer fits into a link. Remove an action, or use shorter keys.');
    }
    return change({ actions, time, key: action.key ?? state.key, moment: '' });
}

function act(action) {
    enqueue(async () => {
        await insert(action);
        byId('view').scrollIntoView({ block: 'nearest' });
        if (byId('autoplay').checked) play();
    });
}

function disturb(type, { sender, receiver, kind, ordinal }) {
    pause();
    enqueue(async () => {
        await insert({ type, sender, receiver, kind, ordinal });
        if (type === 'drop') byId('step').focus(); // The button that had the focus is gone.
    });
}

function remove(index) {
    enqueue(async () => {
        await change({ actions: state.actions.filter((_, i) => i !== index), moment: '' });
        (byId('actions').children[index]?.lastChild ?? byId('autoplay')).focus();
    });
}

// The focus scrolls the page, so this must wait for the click. Otherwise the click would hit whatever comes under the finger.
function selectMessage(message) {
    byId(`message${message.id}`)?.querySelector('button').focus();
}

function sendRequest(event) {
    event.preventDefault();
    const type = event.submitter?.value ?? 'put';
    const read = (name) => (name === 'quorum' ? (byId('strict').checked ? 'strict' : 'plain') : byId(name).value);
    try {
        act(parseFields(type, FIELDS[type].map(read)));
    } catch (error) {
        if (!(error instanceof InputError)) throw error;
        show('refusal', error.message);
    }
}

function openMoment(name) {
    enqueue(async () => {
        await change(name ? momentState(name) : emptyState());
        byId('strict').checked = hasStrictRequests();
        byId('lesson').scrollIntoView({ block: 'nearest' });
        if (controlsAreShown() && byId('autoplay').checked) play(recording.steps[0].readingMs); // A beginner reads the example first.
    });
}

// A new N brings its default quorums. A run that was shown to its end is shown to its new end, for comparison.
function changeSetting(name, value) {
    const majority = Math.floor(value / 2) + 1;
    enqueue(async () => {
        const ended = !nextStep();
        await change({ [name]: value, ...name === 'n' && { r: majority, w: majority } });
        if (ended) seek(recording.steps.at(-1).time);
    });
}

function listen() {
    for (const name of SETTINGS) byId(name).onchange = ({ target }) => changeSetting(name, name === 'topology' ? target.value : Number(target.value));
    byId('diagram').onchange = ({ target: { checked } }) => enqueue(async () => {
        await change({ diagram: checked });
        byId('view').scrollIntoView({ block: 'nearest' });
    });
    byId('play').onclick = togglePlay;
    byId('step').onclick = () => seek(nextStep()?.time ?? state.time);
    byId('back').onclick = () => seek(recording.steps.findLast((step) => step.time < state.time)?.time ?? 0);
    byId('slider').oninput = ({ target }) => seek(recording.steps[target.value].time);
    byId('flight').onpointerdown = byId('chips').onpointerdown = pause;
    byId('request').onsubmit = sendRequest;
    byId('key').onchange = ({ target: { value } }) => enqueue(() => change({ key: parseField('key', value) }));
    byId('moment').onchange = ({ target }) => openMoment(target.value);
    byId('next').onclick = () => openMoment(MOMENT_ORDER[(MOMENT_ORDER.indexOf(state.moment) + 1) % MOMENT_ORDER.length]);
    byId('more').onclick = toggleControls;
    byId('bug').onchange = ({ target: { value } }) => enqueue(async () => {
        await change({ bug: value });
        byId('unexposed').scrollIntoView({ block: 'nearest' });
    });
    byId('bug-example').onclick = () => openMoment(state.bug);
    byId('background').onchange = ({ target: { checked } }) => enqueue(() => change({ background: checked }));
    byId('wait').onclick = () => enqueue(() => insert({ type: 'wait' }, WAIT_US));
    byId('share').onclick = share;
    window.onhashchange = () => {
        stop();
        enqueue(openLink);
    };
    new ResizeObserver(draw).observe(byId('stage'));
}

listedPages().then((pages) => document.querySelector('header').append(navigation({ current: 'playground', pages })));
try {
    module = await load();
    restoreControls();
    buildStage();
    buildSequence();
    buildPanels(commands);
    document.querySelector('main').hidden = false;
    await openLink();
    listen();
} catch (error) {
    document.querySelector('main').hidden = true;
    show('error', `The simulator could not start: ${error.message}.`);
}
byId('loading').hidden = true;
