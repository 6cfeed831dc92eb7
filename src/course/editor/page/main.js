// The assignments' web page. The URL's query names the assignment, as in index.html?raft.
import { listedPages, navigation } from '../../../gate/lab/page/navigation.js';
import { byId, element, setText } from '../../playground/page/dom.js';
import { showCode } from './code.js';
import { SOURCE_BYTES_MAX, download, get } from './files.js';
import { Grader, Stopped } from './grader.js';
import { handout, help } from './manual.js';
import { checksOf, clearResults, showContrast, showResults } from './results.js';
import { stored } from './storage.js';
import { openWork } from './work.js';

const PLOT = 'plot';
const page = { name: '', editor: null, grader: null, titles: {}, gradedSource: null };
const tabs = [...byId('tabs').children];
const isBusy = () => !byId('stop').disabled;
const setStatus = (text) => setText(byId('status'), text);

function showTab(id) {
    for (const tab of tabs) {
        tab.setAttribute('aria-pressed', tab.value === id);
        byId(tab.value).inert = tab.value !== id;
    }
}

// On a phone, the results are above the code.
function revealResults() {
    showTab('results');
    byId('reading').scrollIntoView({ block: 'nearest' });
}

function showProblem(text) {
    setText(byId('problem'), text);
    revealResults();
    byId('results').scrollTop = 0;
}

function markStaleResults() {
    byId('stale').hidden = [null, page.editor.text()].includes(page.gradedSource);
}

function setBusy(busy) {
    byId('run').disabled = busy;
    byId('stop').disabled = !busy;
    byId('progress').hidden = true;
    document.body.classList.toggle('busy', busy);
    disableActionsWhileBusy();
}

function disableActionsWhileBusy() {
    for (const action of document.querySelectorAll('.actions button')) action.disabled = isBusy();
}

async function perform(activity, command, onMessage) {
    setBusy(true);
    setText(byId('problem'), '');
    try {
        setStatus('Loading Python…');
        await page.grader.start();
        const began = performance.now();
        setStatus(activity);
        await page.grader.run(command, (message) => (message.kind === 'problem' ? showProblem(message.text) : onMessage(message)));
        setStatus(`Finished in ${Math.ceil((performance.now() - began) / 1000)} s`);
    } catch (error) {
        setStatus('Stopped');
        for (const mark of document.querySelectorAll('.mark.running')) setText(mark.parentNode.lastChild, 'stopped');
        if (!(error instanceof Stopped)) showProblem(error.message);
    }
    setBusy(false);
}

// The runner escapes the student's strings. In addition, the frame is sandboxed, so it can run no script.
function showPicture(title, filename, type, picture) {
    const src = URL.createObjectURL(new Blob([picture.page], { type }));
    // A sandboxed frame may not navigate to a blob, not even for a link within the page.
    const content = type === 'text/html' ? { srcdoc: `<base href="about:srcdoc">${picture.page}` } : { src };
    byId('frame').replaceChildren(element('iframe', { sandbox: '', title, ...content }));
    setText(byId('picture-title'), title);
    setText(byId('caption'), picture.caption ?? '');
    byId('save-picture').onclick = () => download(filename, picture.page);
    byId('picture').onclose = () => URL.revokeObjectURL(src);
    byId('picture').showModal();
}

function draw({ name, seed }) {
    perform(`Drawing ${name}…`, ['diagram', page.gradedSource, name, seed],
        (picture) => showPicture(`The failure of ${name}`, `${page.name}-failure.html`, 'text/html', picture));
}

function plot() {
    perform('Measuring availability…', [PLOT, page.editor.text()],
        (picture) => showPicture('Availability', `${page.name}-availability.svg`, 'image/svg+xml', picture));
}

// The picture is handed in, so it outlives a reload.
function showLastContrast(picture = JSON.parse(stored(`${page.name}.contrast`).read())) {
    if (picture) showContrast(picture, `${page.name}-contrast.svg`);
}

async function grade(part, only) {
    if (new Blob([page.editor.text()]).size > SOURCE_BYTES_MAX) {
        showProblem('Your file is larger than the limit of 1 MB.');
        return;
    }
    page.gradedSource = page.editor.text();
    markStaleResults();
    clearResults();
    revealResults();
    await perform('Loading your file…', ['grade', page.gradedSource, part, only], (result) => {
        if (result.kind === 'contrast') {
            stored(`${page.name}.contrast`).write(JSON.stringify(result));
            showLastContrast(result);
            return;
        }
        const names = checksOf(result).map((check) => check.name);
        showResults(result, { part, only, titles: page.titles, goTo: page.editor.goTo, repeat: (name) => grade('', name), draw });
        disableActionsWhileBusy();
        if (!result.running) return;
        if (!names.includes(result.running)) {
            setStatus(`Measuring your ${result.running}…`);
            return;
        }
        byId('progress').hidden = false;
        byId('progress').value = (names.indexOf(result.running) + 0.5) / names.length;
        setStatus(`${names.indexOf(result.running) + 1} of ${names.length}: ${result.running}`);
    });
    const hasNotice = byId('problem').textContent || byId('remarks').textContent;
    if (!hasNotice && !byId('results').scrollTop) document.querySelector('.check[open]')?.scrollIntoView({ block: 'nearest' });
}

function showParts({ titles, has_plot: hasPlot }) {
    page.titles = titles;
    if (byId('part').length > 1) return;
    for (const [value, title] of Object.entries(titles)) byId('part').append(element('option', { value }, `Only: ${title}`));
    if (hasPlot) byId('part').append(element('option', { value: PLOT }, 'Availability plot'));
    const chosen = stored(`${page.name}.part`);
    if (Object.hasOwn(titles, chosen.read())) byId('part').value = chosen.read();
    byId('part').onchange = ({ target }) => chosen.write(target.value);
}

function chooseAssignment(assignments) {
    const last = stored('assignment');
    const find = (name) => assignments.find((assignment) => assignment.name === name);
    const [wanted] = new URLSearchParams(location.search).keys();
    const chosen = find(wanted) ?? find(last.read()) ?? assignments[0];
    if (wanted && !find(wanted)) showProblem(`This page has no assignment "${wanted}", so it shows ${chosen.name}.`);
    last.write(chosen.name);
    history.replaceState(null, '', `?${chosen.name}`);
    document.title = `${chosen.name} · ${document.title}`;
    byId('assignment').append(...assignments.map(({ name, title }) => element('option', { value: name }, `${name}: ${title}`)));
    byId('assignment').value = chosen.name;
    byId('assignment').onchange = ({ target }) => {
        location.search = target.value;
        target.value = chosen.name; // The Back button may show this page again.
    };
    return chosen;
}

function connectControls() {
    for (const tab of tabs) tab.onclick = () => showTab(tab.value);
    byId('run').onclick = () => (byId('part').value === PLOT ? plot() : grade(byId('part').value, ''));
    byId('stop').onclick = () => page.grader.stop();
    byId('close-picture').onclick = () => byId('picture').close();
    window.addEventListener('keydown', (event) => {
        if (!(event.ctrlKey || event.metaKey) || !['Enter', 's'].includes(event.key)) return;
        event.preventDefault(); // Every edit is saved already, and Ctrl-S would save the web page.
        event.stopPropagation();
        if (event.key === 'Enter') byId('run').click();
    }, { capture: true });
    setBusy(false);
}

async function main() {
    showTab('handout');
    setText(byId('problem'), '');
    listedPages().then((pages) => document.querySelector('header').prepend(navigation({ current: 'editor', pages })));
    const course = await (await get('course.json')).json();
    const { name, files, start, interface: api } = chooseAssignment(course.assignments);
    page.name = name;
    page.editor = openWork(`${name}.py`, start, markStaleResults, showProblem);
    page.grader = new Grader(name, { ...course.grader, ...files }, showParts);
    setText(tabs.find((tab) => tab.value === 'interface'), `${name}_api.py`);
    showCode(byId('interface'), api, 'The interface');
    showCode(byId('start'), start, 'The starting file');
    connectControls();
    showLastContrast();
    for (const [id, article] of [['handout', handout(name)], ['help', help()]]) {
        article.catch((error) => `This text cannot be loaded: ${error.message}`).then((content) => byId(id).append(content));
    }
    await page.grader.start();
    if (!isBusy()) setStatus('Ready');
}

main().catch((error) => {
    setStatus('Stopped');
    if (!(error instanceof Stopped)) showProblem(error.message);
});
