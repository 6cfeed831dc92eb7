// The checks of "What if a computer fails?" that apply to both of its pages: the gateway's (beside.mjs) and the site's (site.mjs).
import axe from 'axe-core';
import { browser, check, folder, PATIENCE_MS } from './browser.mjs';

export const LEFT = 'Centralised';
export const RIGHT = 'Decentralised';
const SCREENS = { phone: { width: 375, height: 700 }, laptop: { width: 1280, height: 720 } };

export async function newPage(options = {}) {
    const page = await browser.newPage({ viewport: SCREENS.laptop, locale: 'en-GB', ...options });
    page.setDefaultTimeout(PATIENCE_MS);
    page.on('pageerror', (error) => check('the page has no error', error.message, ''));
    return page;
}

const network = (page, title) => page.getByRole('region', { name: title, exact: true });
export const figure = (page, title) => network(page, title).locator('strong').textContent();
export const press = (page, name) => page.getByRole('button', { name, exact: true }).click();
export const reads = (page, text) => page.getByRole('status').filter({ hasText: text }).waitFor();

// The figure covers the last two seconds, in which requests may have waited for a busy machine. Returns true once the figure is
// within the range, or else the figure.
export function becomes(page, title, least, most = least) {
    const isBetween = ([name, from, to]) => {
        const share = parseInt(document.querySelector(`[aria-label="${name}"] strong`).textContent, 10);
        return share >= from && share <= to;
    };
    return page.waitForFunction(isBetween, [title, least, most]).then(() => true, () => figure(page, title));
}

// The focus must still be on the button, from the previous press.
async function enter(page, name) {
    await page.waitForFunction((text) => document.activeElement.textContent === text && document.activeElement.ariaDisabled !== 'true', name);
    await page.keyboard.press('Enter');
}

async function tabTo(page, name, key = 'Tab') {
    const target = page.getByRole('button', { name, exact: true });
    for (let presses = 0; presses < 30; presses++) {
        if (await target.evaluate((it) => it === document.activeElement)) return;
        await page.keyboard.press(key);
    }
    throw new Error(`the keyboard does not reach "${name}"`);
}

export async function violations(page) {
    if (!await page.evaluate(() => 'axe' in window)) await page.evaluate(axe.source);
    const found = await page.evaluate(async () => (await window.axe.run({ resultTypes: ['violations'] })).violations);
    return found.filter(({ impact }) => ['serious', 'critical'].includes(impact)).flatMap(({ id, nodes }) => nodes.map(({ target }) => `${id}: ${target}`));
}

function layoutProblems() {
    const isPhone = innerWidth < 700;
    if (isPhone) document.getElementById('networks').scrollIntoView();
    else scrollTo(0, 0);
    const top = document.getElementById('tell').getBoundingClientRect().top;
    const shown = (selector) => [...document.querySelectorAll(`#beside :is(${selector})`)].filter((it) => it.checkVisibility({ visibilityProperty: true }));
    const hasText = (it) => [...it.childNodes].some((node) => node.nodeName === '#text' && node.data.trim());
    const fontPx = (it) => parseFloat(window.getComputedStyle(it).fontSize) * (it.getScreenCTM?.().a ?? 1);
    const tooSmall = [...shown('*').filter((it) => hasText(it) && fontPx(it) < 12.9), ...shown('button, a, input, .computer').filter((it) => it.getBoundingClientRect().height < 43.5)];
    const text = [...document.querySelectorAll('#beside, #inside > summary')].map((part) => part.innerText).join('\n');
    const isSummary = document.getElementById('beside').dataset.view === 'summary'; // On a phone, its links come before its button.
    const overflows = (element) => element.scrollWidth > element.clientWidth + 1;
    const faults = document.documentElement.lang === 'ko' ? /\b[a-z]{3,}|\d %/ : /\bhosts?\b|\bnodes?\b|\bmachines?\b|Build it/i;
    return [
        document.documentElement.scrollWidth > innerWidth && 'the page is too wide',
        document.getElementById('next').getBoundingClientRect().bottom > window.innerHeight && !isSummary && 'the button is out of sight',
        document.getElementById('networks').getBoundingClientRect().bottom > top && 'the text covers a cluster',
        document.getElementById('colours').getBoundingClientRect().bottom > top && 'the text covers the legend',
        [...document.querySelectorAll('.sheet, .lookups, #bar')].some(overflows) && 'a table or a line is cut off',
        isPhone && tooSmall.length && `too small for a phone: ${tooSmall.map((it) => it.textContent)}`,
        text.replace(/[a-z.]+\.example|docs\/\S+/g, '').match(faults)?.[0],
    ].filter(Boolean);
}

// Looks at the current step in both languages and on both screens, without moving the focus.
export async function inspect(page, name) {
    const problems = [];
    for (const language of ['en', 'ko']) {
        for (const [screen, size] of Object.entries(SCREENS)) {
            await page.setViewportSize(size);
            await page.emulateMedia({ colorScheme: language === 'ko' && screen === 'phone' ? 'dark' : 'light' });
            const found = await page.evaluate(layoutProblems);
            problems.push(...[...found, ...await violations(page)].map((text) => `${language}, ${screen}: ${text}`));
            if (folder) await page.screenshot({ path: `${folder}/${name}-${language}-${screen}.png`, fullPage: name.endsWith('summary') });
        }
        await page.dispatchEvent('#language', 'click');
    }
    check(`${name} fits, is translated, and passes axe-core`, problems, []);
}

const tableOf = (page, title) => network(page, title).locator('tbody tr').evaluateAll((rows) => rows.map((row) => [...row.cells].map((cell) => cell.textContent)));
const addressesOf = async (page, title) => (await network(page, title).locator('text.address').allTextContents()).filter(Boolean);
const shows = (page, title, text) => network(page, title).getByText(text).first().waitFor();

async function failComputers(page, name, confirm) {
    await reads(page, 'All computers are on.');
    for (const title of [LEFT, RIGHT]) await shows(page, title, /^[a-z.]+\.example → 192\.0\.2\.\d+$/);
    await inspect(page, `${name}-0-start`);
    await tabTo(page, 'Switch off the centre');
    await enter(page, 'Switch off the centre');
    await reads(page, 'The centre is off. The centralised cluster cannot answer any lookups.');
    await shows(page, LEFT, '.example → no answer');
    await confirm(LEFT, 0);
    await confirm(RIGHT, 100);
    await enter(page, 'Switch off n2');
    await reads(page, 'Computer n2 is off. The decentralised cluster answers every lookup.');
    await confirm(RIGHT, 100);
    await inspect(page, `${name}-1-computer`);
    await page.dispatchEvent('#language', 'click');
    await reads(page, '컴퓨터 n2가 꺼졌습니다.');
    await page.dispatchEvent('#language', 'click');
    await tabTo(page, 'n5 on, decentralised', 'Shift+Tab');
    await page.keyboard.press('Enter');
    await reads(page, 'Computers n2 and n5 are off.');
    await tabTo(page, 'Next: A link fails');
}

async function cutLinks(page, name) {
    await enter(page, 'Cut the links');
    await reads(page, 'People who cannot reach the centre get no answers.');
    check('after the cut, only one centralised half answers', await becomes(page, LEFT, 11, 89));
    await shows(page, RIGHT, 'of them stale');
    check('both decentralised halves answer, with some stale values', await becomes(page, RIGHT, 81, 100));
    await inspect(page, `${name}-2-link`);
}

async function changeAddress(page, name) {
    const field = page.getByRole('spinbutton', { name: 'Last number of the new address' });
    const holders = (title, address) => network(page, title).getByRole('button', { name: `${address},` });
    await page.waitForSelector('#next[aria-disabled=false]');
    for (const wrong of ['', '0', '255', '1.5']) {
        await field.fill(wrong);
        await field.press('Enter');
    }
    check('an address outside 1 to 254 is not sent', await page.innerText('#next'), 'Change the address');
    await field.fill('123');
    await tabTo(page, 'Change the address');
    await enter(page, 'Change the address');
    await reads(page, 'Both clusters stored the new address within');
    for (const title of [LEFT, RIGHT]) {
        await holders(title, '192.0.2.123').nth(2).waitFor();
        await network(page, title).locator('strong', { hasText: '192.0.2.123' }).waitFor();
    }
    await inspect(page, `${name}-3-address`);

    await holders(RIGHT, '192.0.2.123').first().click();
    await page.waitForSelector('.computer.off');
    await page.waitForSelector('#again[aria-disabled=false]');
    await field.fill('124');
    await press(page, 'Change again');
    await reads(page, /In the decentralised cluster, computer n\d does not have it yet/);
    check('a computer that is off keeps the old address', await page.textContent('.computer.off .address'), '192.0.2.123');
    await page.click('.computer.off');
    await holders(RIGHT, '192.0.2.123').waitFor({ state: 'detached' });
    check('and it catches up when it returns', [...new Set(await addressesOf(page, RIGHT))], ['192.0.2.124']);
    await page.focus('#next');
}

async function compareLists(page, name) {
    const signs = async (title) => (await tableOf(page, title)).map((row) => row.slice(1).join(''));
    await enter(page, 'Cut the links of n3');
    await reads(page, 'the decentralised lists disagree');
    check('the centre has one list', await signs(LEFT), ['✓✓✕✓✓']);
    check('the five lists of the peers disagree', await signs(RIGHT), ['✓✓✕✓✓', '✓✓✕✓✓', '✕✕✓✕✕', '✓✓✕✓✓', '✓✓✕✓✓']);
    await shows(page, RIGHT, 'lists, 2 different answers');
    await inspect(page, `${name}-4-management`);
    await enter(page, 'Repair the links');
    await reads(page, 'The lists agree again.');
}

async function countMessages(page, name) {
    await enter(page, 'Switch off n3 in both');
    await reads(page, /sent [\d.]+ times as many/);
    const [left, right] = await Promise.all([LEFT, RIGHT].map(async (title) => (await tableOf(page, title)).map((row) => row.slice(1).map(Number))));
    const [[leftQuiet, leftAfter], [rightQuiet, rightAfter]] = [left.pop(), right.pop()];
    const sum = (rows) => rows.reduce((all, [, rate]) => all + rate, 0);
    check('the sides have three and five kinds of messages', [left.length, right.length], [3, 5]);
    check('which add up to the totals', Math.abs(sum(left) - leftAfter) < 0.01 && Math.abs(sum(right) - rightAfter) < 0.01);
    // Four heartbeats or five probes, and their answers, are sent every 0.7 s. The 32 lookups per second must not count.
    check(`the rates without a failure are ${leftQuiet} and ${rightQuiet}`, leftQuiet > 9 && leftQuiet < rightQuiet && rightQuiet < 25);
    check(`a failure costs the peers more: ${leftAfter} and ${rightAfter}`, rightAfter > rightQuiet && rightAfter > 1.5 * leftAfter);
    check('it causes new lists, indirect probes and gossip', [left[2], right[3], right[4]].every(([, rate]) => rate > 0));
    await inspect(page, `${name}-5-price`);
}

async function grow(page, name) {
    await reads(page, 'only the decentralised cluster gains capacity');
    const factor = async (title) => parseFloat(await figure(page, title));
    check('the figures of growth support that sentence', await factor(LEFT) < 1.2 && await factor(RIGHT) > 5);
    for (const text of ['Stored simulation', 'Requests (lookups and changes) per second']) await shows(page, RIGHT, text);
    check('they are not called real or live', await page.isVisible('#source'), false);
    await inspect(page, `${name}-6-growth`);
}

// Takes all steps, mostly with the keyboard. `confirm(title, share)` checks the share of requests that a cluster answers.
export async function takeLesson(page, name, confirm) {
    const titles = [];
    const steps = { 'A link fails': cutLinks, 'A new address': changeAddress, Management: compareLists, 'The price': countMessages, Growth: grow, Summary: () => inspect(page, `${name}-7-summary`) };
    await failComputers(page, name, confirm);
    for (const [step, take] of Object.entries(steps)) {
        titles.push(await page.innerText('#title'));
        await enter(page, `Next: ${step}`);
        await take(page, name);
    }
    check('each of the seven steps has its own title', new Set([...titles, await page.innerText('#title')]).size, 7);
}

export async function keepsStep(address) {
    const page = await newPage();
    const titleOf = async (step) => {
        await page.locator('#steps [aria-current=step]', { hasText: `${step}` }).waitFor();
        return page.innerText('#title');
    };
    const titles = [];
    await page.goto(address);
    for (let step = 1; step <= 7; step++) {
        await page.locator('#steps button').nth(step - 1).click();
        titles.push(await titleOf(step));
        await page.reload();
        check(`a reload keeps step ${step}`, await titleOf(step), titles.at(-1));
    }
    for (let step = 6; step >= 1; step--) {
        await page.goBack();
        check(`Back leads to step ${step}`, await titleOf(step), titles[step - 1]);
    }
    await page.close();
}

export async function choosesLanguage(address) {
    const page = await newPage({ locale: 'ko-KR' });
    const titles = async () => {
        await page.waitForSelector('.network');
        return [await page.getAttribute('html', 'lang'), ...await page.locator('.network h2').allTextContents()];
    };
    await page.goto(address);
    check('a Korean browser gets Korean', await titles(), ['ko', '중앙 집중형', '분산형']);
    await press(page, 'English');
    await page.reload();
    check('the choice of English outlasts a reload', await titles(), ['en', LEFT, RIGHT]);
    await page.close();
}

// Requests that match `pattern` fail until the page has reported that. `cause` makes the page send one.
export async function recovers(page, pattern, cause, text) {
    const notice = page.getByRole('alert').filter({ hasText: 'Trying again' });
    await page.route(pattern, (route) => route.fulfill({ status: 504, body: 'Gateway Timeout' }));
    await cause();
    await notice.waitFor();
    await page.unroute(pattern);
    await notice.waitFor({ state: 'hidden' });
    await reads(page, text);
    check(`a failure of ${pattern} is shown and retried`, true);
}
