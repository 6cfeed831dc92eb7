// The assignments' editor. tests/cluster/course/editor_test.sh passes the site's folder as the URL, and puts the inputs beside this file.
import { Buffer } from 'node:buffer';
import { readFile } from 'node:fs/promises';
import { PATIENCE_MS, browser, check, folder, run, serveSite, tooSmall, url } from './browser.mjs';
import { violations } from './lesson.mjs';

const PREFIX = '/~teacher/course/';
const MARKUP = '</text></svg><img id=injected src=x>';
const site = await serveSite(PREFIX);

const device = process.env.KV_PHONE ? { viewport: { width: 360, height: 740 }, hasTouch: true, isMobile: true } : { viewport: { width: 1280, height: 720 } };
const context = await browser.newContext(device);
const page = await context.newPage();
let accepting = true;
page.setDefaultTimeout(PATIENCE_MS);
page.on('dialog', (dialog) => (accepting ? dialog.accept() : dialog.dismiss()));
page.on('pageerror', (error) => check('the page throws no exception', error.message, ''));
context.on('request', (request) => {
    if (!request.url().startsWith(site) && !request.url().startsWith('blob:')) check('requests stay within the site', request.url(), site);
});

const input = (name) => readFile(new URL(name, import.meta.url), 'utf8');
const idle = () => page.locator('#run:enabled').waitFor({ timeout: 10 * PATIENCE_MS });
const checkNamed = (name) => page.locator('.check', { has: page.getByText(name, { exact: true }) });

async function shows(claim, selector, wanted) {
    const text = await page.locator(selector).first().textContent();
    check(claim, text.includes(wanted) || text);
}

async function visit(name) {
    await page.goto(`${site}editor/index.html?${name}`);
    await idle();
}

async function open(source) {
    await page.setInputFiles('#file', { name: 'mine.py', mimeType: 'text/plain', buffer: Buffer.from(source) });
    await page.waitForFunction(() => !document.getElementById('file').value);
}

async function begin(source, part) {
    await open(source);
    await page.selectOption('#part', part);
    await page.click('#run');
}

const grade = (source, part = '') => begin(source, part).then(idle);

async function downloaded(button = '#download') {
    const [file] = await Promise.all([page.waitForEvent('download'), page.click(button)]);
    return [file.suggestedFilename(), await readFile(await file.path(), 'utf8')];
}

async function press(name, action) {
    await checkNamed(name).evaluate((view) => { view.open = true; });
    await checkNamed(name).getByText(action).click();
    await idle();
}

async function restore(line, tab = page) {
    await tab.click('#restore');
    await tab.locator('#version-list button', { has: tab.getByText(line, { exact: true }) }).click();
}

async function versions(tab = page) {
    await tab.click('#restore');
    const lines = await tab.locator('#version-list code').allTextContents();
    await tab.locator('#versions').getByText('Close').click();
    return lines;
}

const codeBecomes = (line, tab = page) => tab.locator('#code .cm-line').first().filter({ hasText: line }).waitFor();
const withoutPython = () => context.route('**/worker.js', (route) => route.fulfill({ contentType: 'text/javascript', body: '' }));

// The element is inside the window, and nothing covers it.
const isInSight = (selector) => page.locator(selector).first().evaluate((it) => {
    const { left, top, width, height } = it.getBoundingClientRect();
    return it.contains(document.elementFromPoint(left + width / 2, top + height / 2));
});

async function picture(name, colorScheme = 'light') {
    if (!folder) return;
    await page.emulateMedia({ colorScheme });
    await page.screenshot({ path: `${folder}/editor-${name}.png` });
}

async function diagram(name) {
    await press(name, 'Show diagram');
    check(`${name} has a diagram`, await page.textContent('#problem'), '');
    const frame = page.frameLocator('iframe');
    const text = await frame.getByRole('img', { name: 'Sequence diagram' }).textContent();
    check('which has no element of the student, and no rights',
        [await frame.locator('#injected').count(), await page.getAttribute('iframe', 'sandbox')], [0, '']);
    await picture(name);
    if (device.isMobile) {
        const scale = await frame.getByRole('img', { name: 'Sequence diagram' }).evaluate((svg) => svg.clientWidth / svg.viewBox.baseVal.width);
        check('and which has its full size on a phone', [scale, await tooSmall(page), await isInSight('#close-picture')], [1, [], true]);
    }
    const link = frame.locator('a[href^="#"]').first();
    if (await link.count()) {
        await link.click();
        check('and whose links lead to their targets', `#${await frame.locator(':target').getAttribute('id')}`, await link.getAttribute('href'));
    }
    await page.click('#close-picture');
    return text;
}

async function look(name) {
    await page.goto(`${site}editor/index.html?${name}`);
    for (const part of ['#handout article', '#help article', '.site-navigation']) await page.locator(part).waitFor({ state: 'attached' });
}

// CodeMirror renders only the lines near the visible ones, so this function scrolls through the file.
const wrappedLines = (panel) => page.locator(`${panel} .cm-scroller`).evaluate(async (scroller) => {
    const wrapped = new Set();
    for (let top = 0; top < scroller.scrollHeight; top += scroller.clientHeight) {
        scroller.scrollTop = top;
        for (let frame = 0; frame < 3; frame++) await new Promise(window.requestAnimationFrame);
        for (const line of scroller.querySelectorAll('.cm-line')) {
            if (line.offsetHeight > 1.5 * parseFloat(window.getComputedStyle(line).lineHeight)) wrapped.add(line.textContent);
        }
    }
    scroller.scrollTop = 0;
    return [...wrapped];
});

function outOfSight() {
    const hidden = [...document.querySelectorAll('#tabs button, .site-navigation :not(b), #assignment')].filter((control) => {
        const { right, top, height } = control.getBoundingClientRect();
        return !control.contains(document.elementFromPoint(right - 3, top + height / 2));
    });
    return [...hidden.map((control) => control.textContent), ...document.documentElement.scrollWidth > innerWidth ? ['the page is too wide'] : []];
}

async function cpuSeconds() {
    const { processInfo } = await (await browser.newBrowserCDPSession()).send('SystemInfo.getProcessInfo');
    return processInfo.reduce((sum, { cpuTime }) => sum + cpuTime, 0);
}

await run({
    async page() {
        const solution = await input('solution.py');
        await visit('quorum');
        await shows('the page shows the handout', '#handout article', 'Milestones');
        await shows('and the help', '#help article', 'Download to hand in');
        const [, start] = await downloaded();
        await page.focus('#code .cm-content');
        await page.keyboard.insertText('# Größe\n');
        await visit('quorum');
        const edited = ['quorum.py', `# Größe\n${start}`];
        check('an edit survives a reload, and downloads', await downloaded(), edited);
        accepting = false;
        await page.click('#reset');
        await open('\0binary');
        await shows('a binary file is refused', '#problem', 'not text');
        check('that and a cancelled reset change nothing', await downloaded(), edited);
        accepting = true;
        await page.click('#reset');
        check('a reset gives the starting file', (await downloaded())[1], start);
        await page.click('#reset');
        await visit('quorum');
        await restore('# Größe');
        check('two resets and a reload lose no work', await downloaded(), edited);

        await grade(`${solution}\nprint(${JSON.stringify(MARKUP)})\n`, 'unit');
        check('one part runs alone', await page.locator('#stages section').count(), 1);
        await shows('printed markup stays text', '.printed', MARKUP);
        await grade(`${solution}\nread = coordinate_read\ncoordinate_read = lambda request, _: read(request, False)\n`, 'scenarios');
        await shows('a read without repair is unsafe', '#remarks', 'violation of safety');
        await picture('unsafe');
        await diagram('new_then_old');
        await grade(start, 'unit');
        await shows("the results have Python's names", '#results', 'Outcome.WAIT');
        check("and none of C's", (await page.textContent('#results')).match(/QUORUM_|SEND_|In C,/g), null);
        check('the results pass axe-core', await violations(page), []);
        await picture('hint');
    },

    async versions() {
        const numbered = (from, to) => Array.from({ length: from - to + 1 }, (_, i) => `# ${from - i}`);
        await withoutPython();
        await look('quorum');
        await page.evaluate((key) => Object.assign(localStorage, { [key]: '# saved', [`${key}.replaced`]: '# replaced' }), `gureum:${PREFIX}editor/quorum.py`);
        await look('quorum');
        check('the work that release 0.8.0 has saved opens', [(await downloaded())[1], await versions()], ['# saved', ['# replaced']]);
        await page.click('#reset');
        await open('# 1');
        await page.click('#reset');
        check('a second Reset loses nothing', await versions(), ['# 1', '# saved', '# replaced']);

        const other = await context.newPage();
        await other.goto(page.url());
        for (const line of numbered(12, 2).reverse()) await open(line);
        await codeBecomes('# 12', other);
        check('both tabs have the last ten versions', [await versions(), await versions(other)], [numbered(11, 2), numbered(11, 2)]);
        await restore('# 11', other);
        await codeBecomes('# 11');
        await restore('# 2');
        await codeBecomes('# 2', other);
        check('restoring pushes no version out', await versions(other), ['# 11', '# 12', ...numbered(10, 3), '']);
        await page.click('#restore');
        check('the list passes axe-core', await violations(page), []);
        await picture('versions');
        await page.keyboard.press('Escape');

        await page.evaluate((key) => localStorage.setItem(key, '# missed'), `gureum:${PREFIX}editor/quorum.py`); // A tab gets no event of its own.
        await page.focus('#code .cm-content');
        await page.keyboard.insertText('#');
        check('a tab that has missed an edit keeps that edit', (await versions())[0], '# missed');
        await open('# a long line');
        await page.focus('#code .cm-content');
        await page.keyboard.press('Control+a');
        await page.keyboard.insertText('# a pasted text that is longer');
        await look('quorum');
        check('code that was pasted over outlives a reload', (await versions())[0], '# a long line');
        await look('ring');
        check('another assignment has its own list', await page.isHidden('#restore'));
    },

    async storage() {
        const [first, second] = ['# first', '# second'].map((line) => `${line}\n#${'x'.repeat(2000)}`);
        async function resetKeepsWork(state) {
            await open(first);
            await shows(`a ${state} storage is reported`, '#saved', 'cannot save');
            check('Reset then downloads the code', (await downloaded('#reset'))[1], first);
            await open(second);
            await downloaded('#reset');
            check('and this tab still has both versions', await versions(), ['# second', '# first']);
            await restore('# first');
            check('which it restores', (await downloaded())[1], first);
        }
        await withoutPython();
        await look('quorum');
        await page.evaluate(() => {
            for (let size = 1 << 23; size > 100; size >>= 1) {
                try {
                    localStorage.setItem(`filler ${size}`, 'x'.repeat(size));
                } catch { /* The next filler is smaller. */ }
            }
        });
        await resetKeepsWork('full');
        await page.focus('#code .cm-content');
        await page.keyboard.insertText('# unsaved\n');
        await (await context.newPage()).goto(page.url());
        await context.pages()[1].evaluate((key) => localStorage.setItem(key, '#'), `gureum:${PREFIX}editor/quorum.py`);
        await page.locator('#saved:not(.failed)').waitFor();
        check("another tab's edit does not destroy unsaved code", (await versions())[0], '# unsaved');
        await page.addInitScript(() => Object.defineProperty(window, 'localStorage', { get: () => { throw new Error('forbidden'); } }));
        await look('quorum');
        await resetKeepsWork('forbidden');
    },

    async phone() {
        const fits = async (name) => {
            await picture(`phone-${name}`);
            check(`${name}: everything is large enough, fits, and passes axe-core`,
                [await tooSmall(page), await page.evaluate(() => document.documentElement.scrollWidth), await violations(page)], [[], 360, []]);
        };
        const toCode = () => page.evaluate(() => window.scrollTo(0, document.body.scrollHeight));
        await visit('dynamo');
        await fits('handout');
        const [, start] = await downloaded();
        await open(`# mine\n${start}`);
        await page.click('#reset');
        await toCode();
        await fits('code');
        await page.click('#restore');
        await fits('versions');
        await page.keyboard.press('Escape');
        await page.selectOption('#part', 'server');
        await toCode();
        await page.click('#run');
        check('Run scrolls to the results, and Stop stays in reach', [await isInSight('#score'), await isInSight('#stop')], [true, true]);
        await idle();
        check('the first failure is in sight', await isInSight('.check[open] summary'));
        await fits('results');
        await diagram('server_answers');
        await page.locator('#contrast img').scrollIntoViewIfNeeded();
        check('the picture has its full size', await page.locator('#contrast img').evaluate((image) => image.offsetWidth), 570);
        await fits('contrast');
        await toCode();
        await open('\0binary');
        check('a problem scrolls into sight too', await isInSight('#problem'));
        await visit('raft');
        await grade(await input('raft-solution.py'), 'plot');
        check('the plot has its full size', (await page.locator('iframe').boundingBox()).width, 960);
        await fits('plot');
    },

    async layout() {
        const { assignments } = JSON.parse(await readFile(`${url}/editor/course.json`, 'utf8'));
        await withoutPython();
        for (const { name } of assignments) {
            await look(name);
            await picture(`start-${name}`);
            check(`${name}: the handout has nothing for C`, (await page.textContent('#handout')).match(/In C,|\w\.h\b/g), null);
            check(`${name}: no line wraps in the editor`, await wrappedLines('#code'), []);
            for (const tab of ['start', 'interface']) {
                await page.click(`#tabs [value=${tab}]`);
                check(`${name}: nor in the tab ${tab}`, await wrappedLines(`#${tab}`), []);
            }
            await picture(`interface-${name}`);
        }
        const links = await page.locator('.site-navigation a').evaluateAll((all) => all.map((link) => [link.textContent, link.href]));
        check('the navigation leads to the other pages', links,
            [['Lesson', site], ['Course', `${site}docs/course/syllabus.html#week-1-one-server`], ['Playground', `${site}playground/index.html`], ['Manual', `${site}overview.html`]]);
        await shows('and marks the editor', '.site-navigation [aria-current]', 'Editor');
        for (const [width, height, scheme] of [[1280, 720, 'light'], [390, 844, 'light'], [360, 740, 'dark']]) {
            await page.setViewportSize({ width, height });
            await page.emulateMedia({ colorScheme: scheme });
            await look('vectors'); // Its tabs have the longest names.
            check(`at ${width} pixels, all tabs and links are in sight`, await page.evaluate(outOfSight), []);
            for (const tab of ['handout', 'interface', 'start', 'results', 'help']) {
                await page.click(`#tabs [value=${tab}]`);
                check(`and the tab ${tab} passes axe-core`, await violations(page), []);
                await picture(`${width}-${tab}`, scheme);
            }
            await page.locator('#run').scrollIntoViewIfNeeded();
            await picture(`${width}-code`, scheme);
        }
    },

    async faults() {
        const solution = await input('solution.py');
        const writing = (body) => `${solution}\ndef coordinate_write(request):\n    ${body}\n`;
        const place = `quorum.py:${solution.split('\n').length + 2}`;
        const repeat = (body) => open(writing(body)).then(() => press('write_fails_early', 'Run only'));
        await visit('quorum');
        await grade('def f(:\n');
        await shows('a syntax error has its line', '#remarks', 'quorum.py:1: SyntaxError');
        await grade(writing('f"{request["n"]}"'), 'unit');
        await shows('so has syntax that an older Python rejects', '#remarks', `Python is older.\n  ${place}`);
        await grade('while True: pass\n');
        await shows('a loop outside the functions is stopped', '#remarks', 'endless loop outside');
        await grade(writing('1 / 0'), 'unit');
        await page.getByText(place).first().click();
        await shows('an exception leads to its line', '#code .cm-activeLine', '1 / 0');
        await repeat('while True: pass');
        await shows('an endless loop is stopped and located', '#results', `endless loop.\n  in coordinate_write at ${place}`);
        await repeat('while True: print("again")');
        await shows('so is a loop that prints', '#results', 'endless loop');
        await repeat('coordinate_write(request)');
        await shows('and an endless recursion', '#results', 'RecursionError');
        const stubborn = 'import itertools; sum(itertools.repeat(0))';
        await repeat(stubborn);
        await shows('the watchdog ends what cannot be interrupted', '#problem', 'endless loop');
        await begin(writing(stubborn), 'unit');
        await page.waitForSelector('.mark.running');
        await page.click('#stop');
        await shows('Stop ends a run', '#status', 'Stopped');
        await grade(solution, 'unit');
        check('and the next run works', await page.getAttribute('#score', 'class'), 'passed');
    },

    async raft() {
        await visit('raft');
        await page.selectOption('#part', 'election');
        await picture('handout');
        const [, start] = await downloaded();
        await grade(start.replace('self.nodes = nodes', `env.send(node_id % nodes + 1, b"x", "${MARKUP}")`), 'election');
        await picture('results', 'dark');
        check("a message's label stays text", (await diagram('first_leader')).includes(MARKUP));
        await grade(await input('raft-solution.py'), 'plot');
        const [name, plot] = await downloaded('#save-picture');
        check('the plot downloads', [name, plot.includes('Your elected leader')], ['raft-availability.svg', true]);
        await picture('plot');
    },

    async dynamo() {
        await visit('dynamo');
        await shows('the page shows the handout', '#handout article', 'Stage 6');
        await shows('with the commands of the downloaded runtime', '#handout pre', 'python3 dynamo-run.pyz up dynamo.py');
        const [runtime, archive] = await downloaded('#handout a[download]');
        check('the runtime downloads', [runtime, archive.includes('dynamo_api.py')], ['dynamo-run.pyz', true]);
        await picture('runtime');
        await grade((await downloaded())[1], 'server');
        check('the starting file has a diagram', (await diagram('server_answers')).includes('get k0'));
        check('and a picture without figures', (await page.getAttribute('#contrast img', 'alt')).includes('Not working yet: server, hub, peers'));
        await press('server_answers', 'Run only');
        check('running one check keeps the picture', await page.locator('#contrast img').count(), 1);
        for (const part of ['server', 'hub', 'ring', 'quorums', 'handoff', 'repair']) {
            const before = await cpuSeconds();
            await grade(await input('dynamo-solution.py'), part);
            const seconds = Math.round(await cpuSeconds() - before);
            check(`the stage ${part} passes within 60 s of CPU time (${seconds} s)`, [await page.getAttribute('#score', 'class'), seconds <= 60], ['passed', true]);
        }
        check('a stage has the points that the command line gives it', await page.textContent('#score'), 'Score of this stage: 20 of 20');
        check('the picture shows that only the peers outlive n1', /n1 is down +0 % +0 % +100 %/.test(await page.getAttribute('#contrast img', 'alt')));
        await visit('dynamo');
        await page.locator('#part option[value=repair]').waitFor({ state: 'attached' });
        check('a reload keeps the chosen stage', await page.inputValue('#part'), 'repair');
        await page.click('#tabs [value=results]');
        await page.locator('#contrast img').scrollIntoViewIfNeeded();
        await picture('contrast');
        const [name, image] = await downloaded('#contrast button');
        check('and the picture, which downloads', [name, image.includes('Your peers')], ['dynamo-contrast.svg', true]);
    },

    async marks() {
        const name = process.env.KV_ASSIGNMENT;
        await visit(name);
        for (const { title, source, score, stages } of JSON.parse(await input(`${name}.json`))) {
            const before = await cpuSeconds();
            await grade(source);
            console.log(`# ${name}, ${title}: ${Math.round(await cpuSeconds() - before)} s of CPU time`);
            check(`${name}, ${title}: the score is ${score} in both graders, with equal points`,
                [score === 100, ...await page.locator('#score, #problem, #stages h2 span').allTextContents()],
                [title === 'reference', `Score: ${score} of 100`, '', ...stages.map((stage) => `${stage.points} of ${stage.max_points} points`)]);
            const shown = await page.locator('.check').allTextContents();
            check('and with equal verdicts, messages and hints', stages.flatMap((stage) => stage.checks).flatMap((result, i) => (
                [result.name, result.unsafe ?? result.status, result.message, result.hint ?? '']
                    .filter((text) => !shown[i]?.includes(text)).map((text) => [text, shown[i]]))), []);
        }
    },
});
