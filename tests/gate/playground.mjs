// The playground in a real browser. URL is the folder build/playground, or the address of a cluster's page.
import { readFile } from 'node:fs/promises';
import { createServer } from 'node:http';
import axe from 'axe-core';
import { PATIENCE_MS, browser, check, folder, run, tooSmall, url } from './browser.mjs';

const SUB_PATH = '/some%20course/week-3/';
const DESKTOP = { viewport: { width: 1280, height: 720 } };
const PHONE = { viewport: { width: 390, height: 844 }, hasTouch: true, isMobile: true };
const CONTROLS_MAX = 12;
const problems = [];

// A minimal web server: it serves below a sub-path, and does not know the media type of WebAssembly.
// `replaced` has files by name, which it serves instead of the folder's.
async function serve(replaced = {}) {
    const types = { html: 'text/html', js: 'text/javascript', css: 'text/css' };
    const server = createServer(async (request, response) => {
        const name = request.url.startsWith(SUB_PATH) ? request.url.slice(SUB_PATH.length) || 'index.html' : 'outside';
        const body = replaced[name] ?? await readFile(`${url}/${name}`).catch(() => null);
        response.writeHead(body ? 200 : 404, { 'Content-Type': types[name.split('.').pop()] ?? 'application/octet-stream' }).end(body);
    });
    await new Promise((resolve) => server.listen(0, '127.0.0.1', resolve));
    return `http://127.0.0.1:${server.address().port}${SUB_PATH}`;
}

async function open(address, device = DESKTOP) {
    const page = await browser.newPage(device);
    page.setDefaultTimeout(PATIENCE_MS);
    page.on('pageerror', (error) => problems.push(error.message));
    page.on('console', (message) => message.type() === 'error' && problems.push(message.text()));
    page.on('request', (request) => new URL(request.url()).origin !== new URL(address).origin && problems.push(request.url()));
    await page.goto(address);
    await page.waitForSelector('#loading', { state: 'hidden' });
    return page;
}

const texts = (page, selector) => page.locator(selector).allTextContents();
const disks = async (page) => (await texts(page, '.card .value')).slice(0, 5);
const results = async (page) => (await texts(page, '#actions b')).filter(Boolean).map((text) => text.slice(2));
const hints = (page) => page.locator('.card').evaluateAll((cards) => cards.filter((card) => card.querySelector('.hint').checkVisibility())
    .map((card) => `${card.querySelector('b').textContent}: ${card.querySelector('.hint').textContent}`));
const toEnd = (page) => page.press('#slider', 'End');
const picture = (page, name) => folder && page.screenshot({ path: `${folder}/${name}.png` });

// Every change of the run adds an entry to the browser's history when its simulation is shown.
async function change(page, action) {
    await page.evaluate(() => {
        window.changed = new Promise((resolve) => {
            history.pushState = (...args) => resolve(window.History.prototype.pushState.apply(history, args));
        });
    });
    await action();
    await page.evaluate(() => window.changed);
}

const choose = (page, id, value) => change(page, () => page.selectOption(id, value));
const press = (page, name) => change(page, () => page.getByRole('button', { name, exact: typeof name === 'string' }).click());

async function complete(page, name) {
    await press(page, name);
    await page.getByRole('button', { name: 'Step' }).click();
    await toEnd(page);
}

async function firstPut(page) {
    await press(page, 'Put');
    await page.click('#step');
}

async function emptyCluster(page) {
    await choose(page, '#moment', '');
    await page.uncheck('#autoplay');
}

async function firstRequest(page) {
    await emptyCluster(page);
    await firstPut(page);
    check('the first Put is the only action, and sends a write to three replicas',
        [await page.locator('#actions li').count(), (await texts(page, '#flight span')).sort(), await texts(page, '.replica b')],
        [1, [1, 2, 3].map((node) => `n5 → n${node}: write “hi” v1`), ['n1', 'n2', 'n3']]);
    check('it fits without scrolling', await page.evaluate(() => document.documentElement.scrollHeight <= window.innerHeight));
    await picture(page, 'desktop');
    await choose(page, '#moment', 'quorum');
    await toEnd(page);
    await page.click('#back', { clickCount: 3 });
    check('Back goes to the time before the result', await results(page), ['ok']);
    await page.click('#play');
    await page.waitForSelector('#play:text("Replay")');
    check('Play runs the example to its end', await results(page), ['ok', '“hello”']);
    await page.press('#slider', 'Home');
    check('the slider goes back to empty disks', await disks(page), Array(5).fill('no value'));
    const steps = Number(await page.getAttribute('#slider', 'max'));
    await change(page, () => page.check('#background'));
    check('gossip is hidden until it is switched on', Number(await page.getAttribute('#slider', 'max')) > 5 * steps);
}

async function overlap(page) {
    const details = (await texts(page, '#actions small')).filter(Boolean).map((text) => text.replace(/^at \d\.\d{3} s/, 'END'));
    check('a get that misses a concurrent put is explained', [await results(page), details, await texts(page, '#verdicts b')],
        [['ok', 'ok', '“old”'], ['END', 'END; overlaps the get sent at 0.400 s', 'END; overlaps the put sent at 0.200 s'], ['Overlapping requests.']]);
}

async function examples(page) {
    const expected = {
        stale: [['ok', 'ok', '“old”'], ['Stale read.']],
        cap: [['ok', 'unavailable', '“old”'], []],
        handoff: [['ok'], []],
        repair: [['ok', 'ok', '“new”'], []],
    };
    for (const [name, outcome] of Object.entries(expected)) {
        await choose(page, '#moment', name);
        await toEnd(page);
        check(`the example ${name} ends as it says`, [await results(page), await texts(page, '#verdicts b')], outcome);
        if (name === 'stale') await picture(page, 'stale');
        if (name === 'handoff') check('the hint reached n3 and left the fallback', await disks(page), [...Array(3).fill('“hello”'), 'no value', 'no value']);
    }
    const bugs = await page.locator('#bug option').evaluateAll((options) => options.map((option) => option.value).filter(Boolean));
    check('there are planted bugs', bugs.length >= 5);
    for (const bug of bugs) {
        await choose(page, '#moment', bug);
        await toEnd(page);
        const violation = (await texts(page, '.violated b')).at(-1);
        const unmatched = (await texts(page, '#actions span')).filter((text) => text.includes('not sent'));
        if (bug === 'drop_write_back') await picture(page, 'bug');
        await choose(page, '#bug', '');
        await toEnd(page);
        check(`${bug} violates a guarantee, and the same run without it does not`, [violation, unmatched, await texts(page, '.violated, .allowed')],
            [`Guarantee violated: ${bug === 'ack_before_sync' ? 'durability' : 'linearizability'}.`, [], []]);
        if (bug === 'quorum_off_by_one') await overlap(page);
    }
    await choose(page, '#moment', 'quorum');
    await choose(page, '#bug', 'drop_write_back');
    await press(page, 'load an example that does');
    await toEnd(page);
    check('a bug that the run does not expose leads to its example', [await page.inputValue('#moment'), await page.isVisible('#unexposed')], ['drop_write_back', false]);
    check('a node that is down still shows its version', await texts(page, '#party1 .version, #party1 .note'), ['v2', 'down']);
}

async function playExample(page, name) {
    await choose(page, '#moment', name);
    await toEnd(page);
}

const events = (page) => page.locator('#events li').evaluateAll((rows) => rows.map((row) => row.title));

async function quorums(page) {
    await playExample(page, 'small_quorums');
    check('R = W = 1 allows a stale read, and the page says why',
        [await results(page), (await page.textContent('.allowed')).includes('R + W = 2 does not exceed N = 3')], [['ok', 'ok', '“old”'], true]);
    await choose(page, '#r', '3');
    check('R = 3 prevents the stale read', [await results(page), await texts(page, '.allowed, #intersection')], [['ok', 'ok', '“new”'], ['R + W > N: strict quorums intersect']]);
    await playExample(page, 'write_all');
    check('W = 3 fails with a dead replica', await results(page), ['ok', 'unavailable', '“old”']);
    await choose(page, '#w', '2');
    check('W = 2 survives the dead replica', await results(page), ['ok', 'ok', '“new”']);
    await playExample(page, 'placement');
    for (const [n, majority] of [[1, '1'], [4, '3']]) {
        await choose(page, '#n', `${n}`);
        check(`with N = ${n}, each of three keys is on N disks, and no quorum exceeds N`,
            [await page.locator('#keys .newest').count(), await page.inputValue('#w'), await page.locator('#r :enabled').count()], [3 * n, majority, n]);
    }
}

async function hub(page) {
    await playExample(page, 'hub');
    check('when the hub is down, a get fails although three running replicas have the value',
        [await results(page), await texts(page, '.card.down .name'), await texts(page, '.card.replica:not(.down) .value')],
        [['ok', '“sunny”', 'no node reachable'], ['n1 hub'], Array(3).fill('“sunny”')]);
    await picture(page, 'hub');
    await change(page, () => page.check('#diagram'));
    const messages = (await events(page)).filter((row) => row.includes('→'));
    check('every message is to or from the hub', [messages.length > 10, messages.filter((row) => !/^n1 →|→ n1:/.test(row))], [true, []]);
    const other = await open(page.url());
    check('the URL keeps the topology', await other.inputValue('#topology'), 'central');
    await other.close();
    await choose(page, '#topology', 'ring');
    check('without a hub, the same failure does no harm', await results(page), ['ok', '“sunny”', '“sunny”']);
    check('the text and the closing caption describe the changed run', [await texts(page, '#moment-text, #caption'), await page.isVisible('#task')], [[
        'You have changed this example: Topology is “no hub” instead of “hub n1”. '
            + 'Any node can now coordinate a request, so client B still reads the value after n1 has died.',
        'The run is over. Client B’s last get returned “sunny”. n3, n4 and n5 have “sunny”. n1 is down.'], false]);
    await choose(page, '#topology', 'central');
    check('the original run has its text and its task again', [(await page.textContent('#moment-text')).includes('can no longer read'), await page.isVisible('#task')], [true, true]);
    await page.click('#back');
    check('a jump of the clock is explained', await texts(page, '#caption, #clock'),
        ['3.0 s later: Client B stops waiting. Its get for the key weather fails: no node reachable.', '3.300 s']);
}

async function changedExamples(page) {
    const changes = [
        ['write_all', () => choose(page, '#w', '2'), 'W is 2 instead of 3'],
        ['hub', () => choose(page, '#n', '5'), 'N is 5 instead of 3, R is 3 instead of 2 and W is 3 instead of 2'],
        ['proposers', () => choose(page, '#latency', '5'), 'Latency is 5 ms instead of 2 ms'],
        ['drop_write_back', () => choose(page, '#bug', ''), 'the bug is off'],
        ['cap', () => choose(page, '#bug', 'strict_counts_fallbacks'), 'a bug is on'],
        ['handoff', () => page.fill('#key', 'seat').then(() => change(page, () => page.press('#key', 'Tab'))), 'the picture shows another key'],
    ];
    for (const [name, makeChange, clause] of changes) {
        await choose(page, '#moment', name);
        await makeChange();
        check(`the text of ${name} gives way when ${clause}`, [await page.textContent('#moment-text'), await page.isVisible('#task')],
            [`You have changed this example: ${clause}. Compare the results with those of the original.`, false]);
    }
    const links = { 'do=0,kill,3&do=100000,put,A,4,plain,status,hello&do=1000000,restart,3': 'The replica n3 is down', 'do=0,kill,2': 'the actions are different' };
    for (const [actions, text] of Object.entries(links)) {
        const other = await open(`${page.url().split('#')[0]}#v=1&t=0&moment=handoff&${actions}&end`);
        check(`a link to an example with ${actions} says “${text}”`, (await other.textContent('#moment-text')).includes(text));
        await other.close();
    }
}

// The key "seat" has the replicas n4, n3 and n2, and then n1. The key "poem" has n2, n1 and n3, and then n5.
async function hintsOfSeveralKeys(page) {
    const actions = ['0,kill,3', '100000,put,A,4,plain,poem,a', '200000,put,A,4,plain,seat,b', '1000000,kill,1', '2000000,restart,3'];
    const other = await open(`${page.url().split('#')[0]}#v=1&t=900000&key=poem${actions.map((action) => `&do=${action}`).join('')}&end`);
    const inTable = () => texts(other, '#keys td:has-text("hint")');
    check('a node shows the hints of the chosen key, and the table those of all keys',
        [await hints(other), await inTable()], [['n5: hint for n3'], ['“a”, hint for n3', '“b”, hint for n3']]);
    await toEnd(other);
    check('a hint stays on the disk of a node that is down', [await hints(other), await inTable()], [[], ['“b”, hint for n3']]);
    await other.close();
}

async function skew(page) {
    await playExample(page, 'skew');
    check('with a skewed clock and W = 1, the earlier put wins', [(await results(page)).at(-1), await texts(page, '#party5 .note')], ['“first”', ['clock +0.2 s']]);
    await picture(page, 'skew');
    await choose(page, '#w', '2');
    check('with W = 2, the later put wins', (await results(page)).at(-1), '“second”');
    await choose(page, '#moment', 'skew');
    await choose(page, '#skew5', '0');
    await toEnd(page);
    check('with a correct clock, the later put wins', (await results(page)).at(-1), '“second”');
}

async function proposers(page) {
    await playExample(page, 'proposers');
    const rows = await events(page);
    const repliesOfN1 = rows.filter((row) => row.startsWith('n1 →')).slice(0, 5).map((row) => row.replace(/ v\d+/, ''));
    check('an acceptor rejects the lower ballot, and reports the chosen value to the retry', repliesOfN1, [
        'n1 → n4: promise b1; has nothing', 'n1 → n5: promise b2; has nothing', 'n1 → n4: reject b1', 'n1 → n5: accepted b2', 'n1 → n4: promise b3; has “Ben”']);
    check('only one proposer succeeds', await results(page), ['condition not met', 'ok', '“Ben”']);
    const rejection = page.getByTitle('n1 → n4: reject b1');
    const [arrow, from, to] = await Promise.all([rejection.locator('.rightward'), ...['n1', 'n4'].map((name) => page.locator(`#lanes :text("${name}")`))]
        .map((part) => part.boundingBox()));
    check('an arrow joins the lanes of its sender and its receiver', Math.hypot(arrow.x - from.x - from.width / 2, arrow.width - to.x + from.x) < 2);
    await rejection.click();
    await picture(page, 'proposers');
    await page.click('#share');
    const other = await open(page.url(), PHONE);
    check('the URL keeps the settings and the diagram, which fits a phone',
        [await events(other), await other.evaluate(() => document.documentElement.scrollWidth)], [await events(page), 390]);
    check('and which can be read there', await tooSmall(other), []);
    await picture(other, 'phone-diagram');
    await other.close();
    await change(page, () => page.uncheck('#diagram'));
    check('a click on a row goes to its moment, where the nodes show their ballots',
        (await texts(page, '.card .note')).slice(0, 5), [...Array(3).fill('promised b2'), 'proposes b1', 'proposes b2']);
}

async function adoption(page) {
    await playExample(page, 'adoption');
    const accepts = (await events(page)).filter((row) => row.includes('→ n2: accept'));
    check('the second proposer completes the value that one replica has accepted', [accepts, (await results(page)).slice(1)],
        [['n4 → n2: accept b1: “Ann” v1 lost', 'n5 → n2: accept b2: “Ann” v1'], ['condition not met', '“Ann”']]);
}

async function siblings(page) {
    await playExample(page, 'siblings');
    check('concurrent puts become siblings, and a put with their context replaces them', (await results(page)).slice(-3), ['“jam” “egg”', 'ok', '“jam+egg”']);
    await page.getByRole('button', { name: /^Go to 10.200/ }).click();
    check('a replica shows its siblings and its vector', await texts(page, '#party2 .value, #party2 .note, #verdicts b'), ['“jam” “egg”', '[n1:2 n2:1]', 'Siblings.']);
    await picture(page, 'siblings');
}

async function transactions(page) {
    const scenes = { transaction_aborts: ['locked for', 'not found'], transaction_commits: ['committed to', '“Ann”'] };
    for (const [name, [primary, value]] of Object.entries(scenes)) {
        await choose(page, '#moment', name);
        await page.getByRole('button', { name: /^Go to 0.650/ }).click();
        check(`${name}: the dead client has left its locks`, await texts(page, '#party6 .note, #keys .locked'),
            ['down', ...Array(3).fill(`${primary} “Ann”`), ...Array(3).fill('locked for “Ann”')]);
        await picture(page, name);
        await toEnd(page);
        check(`${name}: the nodes give both keys the same outcome`, [await results(page), await texts(page, '#keys .locked, #verdicts b')], [['no result', value, value], []]);
    }
}

async function moreRequests(page) {
    await choose(page, '#moment', '');
    await page.fill('#value', '<i>"0"');
    await page.fill('#second', 'poem');
    await page.getByRole('button', { name: 'Transaction' }).click();
    check('a transaction on one key is refused', await page.textContent('#refusal'), 'A transaction needs two different keys, not “poem” twice.');
    await page.fill('#second', '<img src=x> 방');
    await change(page, () => page.check('#diagram'));
    for (const name of ['Transaction', 'Kill A, the client', 'Create if absent', 'Causal get', 'Causal put']) {
        await press(page, name);
        await toEnd(page);
    }
    check('each button sends its request, also after a crash of the client', await results(page), ['ok', 'condition not met', '“<i>"0"”', 'ok']);
    check('markup stays text in the diagram and the table', [await texts(page, '#keys tbody th'), await page.locator('img, .label *').count()], [['poem', '<img src=x> 방'], 0]);
}

async function syllabus(page) {
    const weeks = (await readFile(new URL('fifteen-weeks.md', import.meta.url), 'utf8')).split(/^###? /m).filter((section) => section.startsWith('Week'));
    const links = weeks.map((week) => [...week.matchAll(/\[([^\]]+)\]\(http:[^#)]+(#example=\w+)\)/g)]);
    check('every week of the syllabus links to an example', weeks.length >= 12 && links.every((week) => week.length > 0));
    await choose(page, '#moment', ''); // This cancels the timer that would overwrite the address.
    for (const [, title, fragment] of links.flat()) {
        await page.evaluate((hash) => {
            document.getElementById('moment-text').textContent = '';
            location.hash = hash;
        }, fragment);
        await page.waitForSelector('#moment-text:not(:empty)');
        check(`${fragment} opens “${title}”, and its faults find their messages`, await texts(page, '#moment :checked, #actions span:has-text("not sent")'), [title]);
    }
    await playExample(page, 'suspicion');
    await change(page, () => page.check('#diagram'));
    const beliefs = await texts(page, '#events .belief .label');
    check('the silent node is suspected, and only the crashed node is declared dead',
        [beliefs.includes('n2 is suspect'), beliefs.filter((text) => text.endsWith('dead'))], [true, ['n3 is dead']]);
}

async function ownRun(page) {
    await choose(page, '#moment', '');
    await page.uncheck('#strict');
    await page.fill('#value', 'one');
    await press(page, 'Put');
    await page.press('#step', 'Enter');
    await change(page, () => page.getByRole('button', { name: /^Drop n5 → n1/ }).press('Enter'));
    check('after Drop, the keyboard is on Step', await page.evaluate(() => document.activeElement.id), 'step');
    await press(page, /^Delay .* n5 → n2/);
    for (let i = 0; i < 3; i++) await page.press('#step', 'Space');
    check('a dropped and a delayed write are not on disk', (await disks(page)).slice(0, 3), ['no value', 'no value', '“one”']);
    check('the delayed write is still in flight', (await texts(page, '#flight span')).map((text) => text.split(':')[0]), ['n5 → n2']);

    const shown = (tab) => Promise.all([disks(tab), texts(tab, '#flight span, #actions span, #caption, #clock')]);
    await page.click('#share');
    const other = await open(page.url());
    check('the URL shows the same moment in another browser', await shown(other), await shown(page));
    await other.close();

    await toEnd(page);
    await page.check('#strict');
    await press(page, 'Kill n1');
    await press(page, 'Cut off n2');
    await press(page, 'Wait 10 s');
    await complete(page, 'Get');
    await press(page, 'Restart n1');
    await toEnd(page);
    await complete(page, 'Get');
    await complete(page, 'Delete');
    await complete(page, 'Get');
    check('strict requests need two replicas', await results(page), ['ok', 'unavailable', '“one”', 'ok', 'not found']);
    await page.goBack();
    await page.waitForFunction(() => document.querySelectorAll('#actions li').length === 10);
    check('the browser\'s Back button undoes an action', (await texts(page, '#actions span')).at(-1).includes('delete'));
}

async function oddInput(page) {
    const [key, value] = ['<img src=x>,&=#%$& 구름', '<b>$1"0"</b>'];
    await choose(page, '#moment', '');
    await page.fill('#key', key);
    await change(page, () => page.press('#key', 'Tab'));
    await page.fill('#value', value);
    await complete(page, 'Put');
    await complete(page, 'Get');
    await page.click('#share');
    await page.reload();
    await page.waitForSelector('#loading', { state: 'hidden' });
    check('markup in keys and values stays text, also through the URL',
        [await page.inputValue('#key'), await results(page), await page.locator('img').count()], [key, ['ok', `“${value}”`], 0]);
    await page.fill('#value', '');
    await page.getByRole('button', { name: 'Put', exact: true }).click();
    check('an empty value is refused', await page.textContent('#refusal'), 'The value must have 1 to 16 characters, not 0.');
}

async function damagedLinks(page) {
    const links = {
        'v=1&t=0&do=0,ki': 'cut off',
        'v=2&end': 'does not begin',
        'v=1&do=0,kill,9&end': 'The node must be a number from 1 to 5, not “9”',
        'v=1&do=0,constructor&end': 'The action “constructor” is unknown',
        'v=1&do=0,put,A,1,plain,k&end': 'must have 7 fields',
        'v=1&do=5,kill,1&do=4,kill,2&end': 'not in order',
        'v=1&bug=%3Cb%3E&end': 'The bug “%3Cb%3E” is unknown',
        'v=1&key=%E0&end': 'invalid % escape',
        'v=1&key=a%0Ab&end': 'control characters',
        'example=constructor': 'The example “constructor” is unknown',
        'v=1&topology=star&end': 'The topology “star” is unknown',
        'v=1&n=6&end': 'The setting N must be a number from 1 to 5',
        'v=1&n=2&w=3&end': 'must not exceed N = 2',
        'v=1&do=0,skew,1,7&end': 'The skew must be one of',
        'v=1&t=99000000&end': 'after the end',
        [`v=1${'&do=0,wait'.repeat(101)}&end`]: '101 actions, and the limit is 100',
        [`v=1&key=${'x'.repeat(40000)}&end`]: 'the limit is 40000',
    };
    for (const [fragment, message] of Object.entries(links)) {
        await page.evaluate((hash) => {
            document.getElementById('error').textContent = '';
            location.hash = hash;
        }, fragment);
        await page.waitForFunction(() => document.getElementById('error').textContent);
        check(`a damaged link is explained: ${message}`, (await page.textContent('#error')).includes(message));
    }
}

// The picture follows a change of its size in the next frame.
const cardsAreApart = (page) => page.evaluate(async () => {
    for (let frames = 0; frames < 2; frames++) await new Promise(requestAnimationFrame);
    const boxes = [...document.querySelectorAll('.card')].map((card) => card.getBoundingClientRect());
    const apart = (a, b) => a === b || a.right <= b.left || b.right <= a.left || a.bottom <= b.top || b.bottom <= a.top;
    return boxes.every((a) => boxes.every((b) => apart(a, b)));
});

async function phone(address) {
    const page = await open(address, PHONE);
    await emptyCluster(page);
    await firstPut(page);
    await page.evaluate(() => window.scrollTo(0, 0));
    await picture(page, 'phone');
    const fits = () => [document.documentElement.scrollWidth,
        document.getElementById('faults').getBoundingClientRect().bottom - document.getElementById('stage').getBoundingClientRect().top < window.innerHeight];
    check('on a phone, the picture, the requests and the faults fit on one screen', [...await page.evaluate(fits), await cardsAreApart(page)], [390, true, true]);
    const coversArrow = (label) => {
        const { left, right, top, bottom } = label.getBoundingClientRect();
        return [...document.querySelectorAll('#wires .request')].some((arrow) => Array.from({ length: arrow.getTotalLength() },
            (_, i) => arrow.getPointAtLength(i).matrixTransform(arrow.getScreenCTM())).some(({ x, y }) => x > left && x < right && y > top && y < bottom));
    };
    check('the label covers no arrow', await page.locator('#labels :visible').evaluate(coversArrow), false);
    await page.locator('#chips .chip').last().tap();
    check('a tap on a message leads to its buttons', await page.evaluate(() => document.activeElement.textContent), 'Drop');
    await change(page, () => page.locator(':focus').tap());
    check('a tap drops the message', await page.locator('#chips .chip:not(.arrived)').count(), 2);
}

// The file `native`, beside this script, has one line per run of the native build: SEED TOPOLOGY HASH [SCENARIO].
async function traces(page) {
    const runs = (await readFile(new URL('native', import.meta.url), 'utf8')).trim().split('\n').map((line) => line.split(' '));
    const different = await page.evaluate(async (native) => {
        const { load, traceHash } = await import('./simulator.js');
        const module = await load();
        const found = [];
        for (const [seed, topology, hash, scenario = ''] of native) {
            if (await traceHash(module, Number(seed), topology, scenario) !== hash) found.push(`${seed} ${topology} ${scenario}`);
        }
        return found;
    }, runs);
    check(`${runs.length} runs have the same trace in the browser as natively`, different, []);
}

// ---- what a beginner sees ----

// Everything that can be pressed or focused, on the whole page. A browser also gives the focus to a box that scrolls.
const controls = (page) => page.evaluate(() => [...document.querySelectorAll('body *')].filter((it) => it.checkVisibility()
    && (it.tabIndex >= 0 || (window.getComputedStyle(it).overflowY === 'auto' && it.scrollHeight > it.clientHeight))).map((it) => it.id || it.textContent));

// The parts that are not wholly inside the window, or that would have to be scrolled.
const cutOff = (page, selector) => page.locator(selector).evaluateAll((parts) => parts.filter((it) => {
    const { left, top, right, bottom } = it.getBoundingClientRect();
    const scrolls = window.getComputedStyle(it).overflowY === 'auto' && it.scrollHeight > it.clientHeight + 1;
    return it.checkVisibility() && (left < 0 || top < 0 || right > window.innerWidth || bottom > window.innerHeight || scrolls);
}).map((it) => it.id || it.textContent));

async function violations(page) {
    if (!await page.evaluate(() => 'axe' in window)) await page.evaluate(axe.source);
    const found = await page.evaluate(async () => (await window.axe.run({ resultTypes: ['violations'] })).violations);
    return found.map((rule) => `${rule.id}: ${rule.nodes.map((node) => node.target).join(', ')}`);
}

async function stepTo(page, caption) {
    while (!(await page.textContent('#caption')).includes(caption)) {
        if (await page.getAttribute('#step', 'aria-disabled') === 'true') throw new Error(`no step says “${caption}”`);
        await page.click('#step');
    }
}

async function firstScreen(address, name, device) {
    const page = await open(address, device);
    await page.waitForSelector('nav');
    check(`${name}: the page opens on an example, and says what to press`,
        [await texts(page, '#moment :checked, #shown-key, .primary:visible'), await page.isVisible('#prompt')], [['Quorum write and read', 'poem', 'Play'], true]);
    check(`${name}: it has at most twelve controls`, (await controls(page)).slice(CONTROLS_MAX), []);
    check(`${name}: nothing is cut off`, await cutOff(page, 'nav *, #lesson, .card, #transport, #legend, #more'), []);
    check(`${name}: axe-core finds nothing`, await violations(page), []);
    await picture(page, `first-${name}`);
    if (device.isMobile) check(`${name}: text and controls are large enough`, await tooSmall(page), []);
    await press(page, 'Next example');
    await stepTo(page, 'keeps a hint');
    check(`${name}: the next example shows where a hint waits`, [await hints(page), await cutOff(page, '.hint')], [['n5: hint for n3'], []]);
    await picture(page, `hint-${name}`);
    await page.click('#more');
    check(`${name}: axe-core finds nothing among all controls`, await violations(page), []);
    await picture(page, `controls-${name}`);
    if (device.isMobile) check(`${name}: all of them are large enough`, await tooSmall(page), []);
    await page.close();
}

// The end of an example has the most to show: its results and its verdicts.
async function everyExampleFits(page) {
    const names = await page.locator('#moment optgroup option').evaluateAll((options) => options.map((option) => option.value));
    const found = [];
    for (const name of names) {
        await playExample(page, name);
        const parts = await cutOff(page, '#guide, #lesson, #theatre, .card, #legend, #controls, #settings');
        if (!/^The run is over\. ./.test(await page.textContent('#caption'))) parts.push('no outcome');
        if (!await cardsAreApart(page)) parts.push('overlapping cards');
        if (await page.isHidden('#controls')) parts.push(...(await controls(page)).slice(CONTROLS_MAX));
        found.push(...parts.map((part) => `${name}: ${part}`));
    }
    return found;
}

async function moreControls(address) {
    const page = await open(address);
    const isShownAfterReload = async () => {
        await page.reload();
        await page.waitForSelector('#loading', { state: 'hidden' });
        return page.isVisible('#controls');
    };
    check('every example fits 1280 × 720, with at most twelve controls', await everyExampleFits(page), []);
    await page.click('#more');
    await page.uncheck('#autoplay');
    check('every example also fits with all controls', await everyExampleFits(page), []);
    await playExample(page, 'quorum');
    const beginsBesideTime = (items) => items.map((item) => [...item.querySelector('span').getClientRects()]
        .every((line) => line.left >= item.querySelector('button').getBoundingClientRect().right));
    check('the lines of an action stay beside its time', await page.locator('#actions li').evaluateAll(beginsBesideTime), [true, true]);
    await choose(page, '#bug', 'drop_write_back');
    await page.fill('#second', 'poem');
    for (const [value, name] of [['', 'Put'], ['hi', 'Transaction']]) {
        await page.fill('#value', value);
        await page.getByRole('button', { name, exact: true }).click();
        check(`the settings stay in view below a refused ${name} and a notice`,
            [await page.locator('#refusal:visible, #unexposed:visible').count(), await cutOff(page, '#controls, #settings')], [2, []]);
    }
    await playExample(page, 'quorum');
    check('the browser remembers More controls', await isShownAfterReload());
    await page.getByRole('button', { name: 'Fewer controls' }).click();
    check('and it remembers Fewer controls', await isShownAfterReload(), false);
    await page.close();
}

async function hintComesAndGoes(address) {
    const page = await open(`${address}#example=handoff`);
    const seen = [];
    for (const caption of ['n5 receives from n4: write', 'keeps a hint', 'n3 restarts', 'n5 receives from n3: ack', 'removes its hint']) {
        await stepTo(page, caption);
        seen.push((await hints(page)).join());
    }
    check('a hint is shown from when it is stored until it is delivered', seen, ['', ...Array(3).fill('n5: hint for n3'), '']);
    await page.click('#back');
    check('Back shows the hint again', await hints(page), ['n5: hint for n3']);
    await page.close();
}

async function captionsMatchArrows(address) {
    const page = await open(`${address}#example=handoff`);
    check('the first caption reports the fault, and the fallback nodes show their order',
        await texts(page, '#caption, #party5 .role, #party4 .role'), ['fallback 2', 'fallback 1', 'n3 crashes, and is now down.']);
    await stepTo(page, 'with a hint');
    check('the write with the hint is labelled and explained', await texts(page, '#chips .chip:not(.aside), #caption'),
        ['write “hello”, hint for n3', 'n4 has no answer from n3, so it sends the write with a hint to n5, the key’s first fallback node.']);
    await stepTo(page, 'sends to n4');
    check('an ack is explained', (await page.textContent('#caption')).replace(/^n[12] /, 'A replica '), 'A replica sends to n4: ack, which acknowledges the write.');
    await page.press('#slider', 'Home');
    const steps = await page.evaluate(() => Array.from({ length: Number(document.getElementById('slider').max) }, () => {
        document.getElementById('step').click();
        return [document.getElementById('caption').textContent, [...document.querySelectorAll('#chips .chip:not(.aside)')].map((chip) => chip.title.split(':')[0])];
    }));
    const named = (caption) => {
        const [, receiver, from] = /^(n\d) receives from (n\d|client \w)/.exec(caption) ?? [];
        const [, sender, to] = /^(n\d) .*?sends.*? (n\d)/.exec(caption) ?? /^(Client \w): .* via (n\d)/.exec(caption) ?? [];
        return receiver ? [`${from} → ${receiver}`] : sender ? [`${sender.replace('C', 'c')} → ${to}`] : [];
    };
    check('at every step, exactly the message of the caption stands out', [steps.length > 20, steps], [true, steps.map(([caption]) => [caption, named(caption)])]);
    await page.close();
}

// The replicas crash while they write. The simulator decides for each whether the write had left the process.
async function unsyncedWrite(address) {
    const kills = [1, 2, 3].map((node) => `&do=${16000 + node},kill,${node}`).join('');
    const page = await open(`${address}#v=1&t=0&key=poem&do=0,put,A,5,plain,poem,hello${kills}&end`, PHONE);
    const outcomes = new Set();
    for (const node of [1, 2, 3]) {
        await stepTo(page, `n${node} crashes`);
        const survives = (await disks(page))[node - 1] === '“hello”';
        const explanation = ' Its write of poem = “hello” v1 survives without a sync, because the operating system already had the data. A power cut could have lost it.';
        check(`the caption says whether the write of n${node} survives`, await page.textContent('#caption'), `n${node} crashes, and is now down.${survives ? explanation : ''}`);
        if (survives) await picture(page, 'unsynced');
        outcomes.add(survives);
    }
    check('one write survives, and another does not', outcomes.size, 2);
    await page.close();
}

// The page's clock is simulated, so the times do not depend on the speed of the machine.
async function pace(address) {
    const page = await open(`${address}#example=handoff`);
    const shown = await page.evaluate(() => {
        const caption = document.getElementById('caption');
        const times = {};
        let [now, callback] = [0, null];
        performance.now = () => now;
        window.requestAnimationFrame = (next) => (callback = next) && 1;
        document.getElementById('play').click();
        for (; document.getElementById('play').textContent === 'Pause'; callback()) {
            times[caption.textContent] = (times[caption.textContent] ?? 0) + 100;
            now += 100;
        }
        return Object.entries(times);
    });
    const important = ['with a hint', 'keeps a hint', 'has succeeded', 'suspects', 'restarts', 'the write that it has kept', 'removes its hint'];
    const isReadable = (part) => shown.some(([text, ms]) => text.includes(part) && ms >= Math.max(2000, 40 * text.length));
    check('Play leaves time to read the important captions', important.filter((part) => !isReadable(part)), []);
    check('and it ends within 45 s', shown.reduce((sum, [, ms]) => sum + ms, 0) <= 45000);
    await page.close();
}

async function legend(address) {
    const page = await open(address);
    const lines = async () => (await texts(page, '#legend li:visible')).map((text) => text.trim());
    const basic = await lines();
    await choose(page, '#moment', 'stale');
    check('the legend explains hints, repairs and blocked messages only in a run that has them', [basic.length, (await lines()).filter((text) => !basic.includes(text))],
        [4, ['a hint waits for a replica', 'a repair updates a replica', 'blocked by a network partition']]);
    const isBoxed = (part) => part.textContent && ['backgroundColor', 'borderStyle'].some((name) => !/^(none|rgba\(0, 0, 0, 0\))$/.test(window.getComputedStyle(part)[name]));
    check('no word of the legend has the frame or the fill of a button', (await Promise.all((await page.locator('#legend *').all()).map((part) => part.evaluate(isBoxed)))).some(Boolean), false);
    await page.close();
}

// The expectations are what release 0.7.0 shows for these links. A link that names only an example has the example's key.
async function releasedLinks(address) {
    const links = [
        ['#example=repair', 'poem', ['“new”', '“new”', '“new”', 'no value', 'no value'], ['ok', 'ok', '“new”'], true],
        ['#example=transaction_commits', 'flight', ['“Ann”', 'no value', '“Ann”', '“Ann”', 'no value'], ['no result', '“Ann”', '“Ann”'], true],
        ['#v=1&t=900000&do=0,kill,3&do=100000,put,A,4,plain,status,hi&end', 'status', ['“hi”', '“hi”', 'no value', 'no value', '“hi”'], ['ok']],
        ['#v=1&t=90000&key=seat&n=1&r=1&w=1&latency=2&do=0,put,B,1,strict,seat,Ann&end', 'seat', ['no value', 'no value', 'no value', '“Ann”', 'no value'], ['ok']],
    ];
    for (const [fragment, key, stored, answers, isExample = false] of links) {
        const page = await open(address + fragment);
        if (isExample) await toEnd(page);
        check(`the released link ${fragment} shows what it showed`,
            [await page.inputValue('#key'), await disks(page), await results(page), await page.isHidden('#controls')], [key, stored, answers, isExample]);
        await page.close();
    }
}

async function entries(page) {
    await page.waitForSelector('nav');
    return page.locator('nav > *').evaluateAll((parts) => parts.map((it) => [it.textContent, it.getAttribute('href') ?? it.ariaCurrent].join(' ').trim()));
}

async function navigation(site) {
    const alone = await open(await serve());
    check('a playground that is served alone links to no other page', await entries(alone), ['Gureum', 'Playground page']);
    await alone.close();
    const page = await open(site, { ...PHONE, viewport: { width: 360, height: 740 } });
    check('inside the site, it links to the other pages', await entries(page),
        ['Gureum', 'Lesson ../', 'Course ../docs/course/syllabus.html#week-1-one-server', 'Playground page', 'Editor ../editor/index.html', 'Manual ../overview.html']);
    check('the navigation fits a phone of 360 pixels', [await cutOff(page, 'nav *'), await page.evaluate(() => document.documentElement.scrollWidth)], [[], 360]);
    await page.close();
}

await run({
    async beginner() {
        const site = await serve({ 'pages.txt': 'lesson course playground editor manual\n' });
        for (const colorScheme of ['light', 'dark']) {
            await firstScreen(site, `laptop-${colorScheme}`, { ...DESKTOP, colorScheme });
            await firstScreen(site, `phone-${colorScheme}`, { ...PHONE, colorScheme });
        }
        for (const part of [moreControls, hintComesAndGoes, captionsMatchArrows, unsyncedWrite, pace, legend, releasedLinks, navigation]) await part(site);
        check('there was no error and no request to another site', problems, []);
    },

    async page() {
        const address = await serve();
        const page = await open(address);
        for (const part of [firstRequest, examples, hub, changedExamples, hintsOfSeveralKeys, quorums, skew, proposers, adoption, siblings, transactions, moreRequests, syllabus, ownRun, oddInput, damagedLinks, traces]) {
            await part(page);
        }
        await phone(address);
        check('there was no error and no request to another site', problems, []);
    },

    async gateway() {
        const page = await open(url);
        await page.locator('a[href$="playground/index.html"]:visible').first().click();
        await page.waitForSelector('#moment-text:not(:empty)');
        check('the gateway\'s playground links only to the lesson', await entries(page), ['Gureum', 'Lesson ../', 'Playground page']);
        await page.click('#more');
        await page.getByRole('button', { name: 'Put', exact: true }).click();
        await page.waitForSelector('#actions li:has-text("“hi”")');
        check('the cluster\'s page links to the playground, which runs there', problems, []);
    },
});
