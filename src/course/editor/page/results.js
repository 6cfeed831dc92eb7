// Shows a grade, which is the JSON of `lab.sh grade` with the additions of scripts/lab/browser.py. Every text enters as a text node.
import { button, byId, element, setText, showList } from '../../playground/page/dom.js';
import { download } from './files.js';

const MARKS = { passed: '✓', failed: '✗', skipped: '–', waiting: '·', running: '…' };

export const checksOf = (grade) => grade.stages.flatMap((stage) => stage.checks);
const tally = (checks) => `${checks.filter((check) => check.status === 'passed').length} of ${checks.length}`;

function stateOf(check, grade) {
    if (check.name === grade.running) return 'running';
    return check.status === 'skipped' && !check.message ? 'waiting' : check.status;
}

// A place such as "raft.py:12" becomes a button that goes to its line.
function message(text, run) {
    return element('pre', {}, ...text.split(/(\b\w+\.py:\d+)/).map((piece, i) => (i % 2
        ? element('button', { className: 'place', onclick: () => run.goTo(Number(piece.split(':')[1])) }, piece) : piece)));
}

function checkView(check, grade, run) {
    const { name } = check;
    const state = stateOf(check, grade);
    const printed = grade.printed[name];
    const notes = [printed && 'has output', check.runs > 1 && `${check.passed} of ${check.runs} seeds`, check.unsafe ? 'unsafe' : state];
    const view = element('details', { className: 'check' }, element('summary', {},
        element('span', { className: `mark ${state}`, ariaHidden: 'true' }, MARKS[state]), element('code', {}, name),
        element('small', {}, notes.filter(Boolean).join(' · '))));
    view.open = check === checksOf(grade).find((other) => other.status === 'failed') || Boolean(run.only);
    if (check.unsafe) view.append(element('p', { className: 'failed' }, `Safety is violated: ${check.unsafe}.`));
    if (check.message) view.append(message(state === 'skipped' ? `Skipped: ${check.message}.` : check.message, run));
    if (check.hint) view.append(element('p', { className: 'note' }, element('b', {}, 'Hint: '), check.hint));
    const actions = element('p', { className: 'actions' }, button('Run only this check', `Run only this check: ${name}`, () => run.repeat(name)));
    if (grade.drawable.includes(name)) actions.prepend(button('Show diagram', `Show diagram of ${name}`, () => run.draw(check)));
    view.append(actions);
    if (printed) view.append(element('h3', {}, 'The last lines of output'), element('pre', { className: 'printed', tabIndex: 0 }, printed));
    return view;
}

function headline(grade, run) {
    if (grade.compile_error) return 'No check has run';
    if (!run.only && !grade.running) return `Score${run.part ? ' of this stage' : ''}: ${grade.mark}`;
    return `${tally(checksOf(grade))} checks passed${grade.running ? ' so far' : ''}`;
}

// The picture stays, because it is handed in, and not every run draws a new one.
export function clearResults() {
    Object.assign(byId('score'), { textContent: 'No results yet', className: '' });
    for (const id of ['remarks', 'stages']) byId(id).replaceChildren();
}

// `run` has the choice of checks (part, only), the stages' titles, and the functions goTo(), repeat() and draw().
export function showResults(grade, run) {
    setText(byId('score'), headline(grade, run));
    byId('score').className = grade.score === 100 ? 'passed' : '';
    showList(byId('remarks'), grade.remarks, String, (text) => message(text, run));
    showList(byId('stages'), grade.stages, (stage) => stage.name,
        (stage) => element('section', {}, element('h2', {}, run.titles[stage.name], element('span')), element('div')),
        (view, stage) => {
            setText(view.firstChild.lastChild, run.only ? 'Run the stage for its points' : `${stage.points} of ${stage.max_points} points`);
            showList(view.lastChild, stage.checks, (check) => `${check.name} ${stateOf(check, grade)} ${check.passed}`,
                (check) => checkView(check, grade, run));
        });
}

// The picture of scripts/lab/contrast.py. As an image, it can run no script.
export function showContrast({ page, caption }, filename) {
    byId('contrast').replaceChildren(element('h2', {}, 'Your three designs, as last measured'),
        element('img', { src: `data:image/svg+xml,${encodeURIComponent(page)}`, alt: caption }),
        element('p', { className: 'actions' }, button('Download', 'Download the picture', () => download(filename, page))));
}
