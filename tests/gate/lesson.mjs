// The checks of "What if a computer fails?" that apply to both of its pages: the gateway's (beside.mjs) and the site's (site.mjs).
import axe from 'axe-core';
import { browser, check, folder, PATIENCE_MS } from './browser.mjs';

export const LEFT = 'Centralised';
export const RIGHT = 'Decentralised';
const SCREENS = { phone: { width: 375, height: 700 }, laptop: { width: 1366, height: 700 } };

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
    const top = document.getElementById('tell').getBoundingClientRect().top;
    return [
        document.documentElement.scrollWidth > innerWidth && 'the page is too wide',
        document.getElementById('next').getBoundingClientRect().bottom > window.innerHeight && 'the button is out of sight',
        document.getElementById('networks').getBoundingClientRect().bottom > top && 'the text covers a cluster',
        document.documentElement.lang === 'ko' && document.getElementById('beside').innerText.replace(/make \w+|English/g, '').match(/[a-z]{3,}/)?.[0],
    ].filter(Boolean);
}

// Looks at the current step in both languages and on both screens, without moving the focus.
async function inspect(page, name) {
    const problems = [];
    for (const language of ['en', 'ko']) {
        for (const [screen, size] of Object.entries(SCREENS)) {
            await page.setViewportSize(size);
            await page.emulateMedia({ colorScheme: language === 'ko' && screen === 'phone' ? 'dark' : 'light' });
            const found = await page.evaluate(layoutProblems);
            problems.push(...[...found, ...await violations(page)].map((text) => `${language}, ${screen}: ${text}`));
            if (folder) await page.screenshot({ path: `${folder}/${name}-${language}-${screen}.png`, fullPage: name.endsWith('growth') });
        }
        await page.dispatchEvent('#language', 'click');
    }
    check(`${name} fits, is translated, and passes axe-core`, problems, []);
}

// Takes all steps with the keyboard alone. `confirm(title, share)` checks the share of requests that a cluster answers.
export async function takeLesson(page, name, confirm) {
    await reads(page, 'All computers are on.');
    await inspect(page, `${name}-0-start`);
    await tabTo(page, 'Switch off the centre');
    await enter(page, 'Switch off the centre');
    await reads(page, 'The centre is off. The centralised cluster cannot answer any requests.');
    await confirm(LEFT, 0);
    await confirm(RIGHT, 100);
    await enter(page, 'Switch off n2');
    await reads(page, 'n2 is off. The decentralised cluster answers every request.');
    await confirm(RIGHT, 100);
    await inspect(page, `${name}-1-host`);
    await tabTo(page, 'n5 on, decentralised', 'Shift+Tab');
    await page.keyboard.press('Enter');
    await reads(page, 'n2 and n5 are off.');

    await tabTo(page, 'Next: A link fails');
    await enter(page, 'Next: A link fails');
    await enter(page, 'Cut the links');
    await reads(page, 'People who cannot reach the centre get no answers.');
    check('after the cut, only one centralised half answers', await becomes(page, LEFT, 11, 89));
    await network(page, RIGHT).getByText('are stale').waitFor();
    check('both decentralised halves answer, with some stale values', await becomes(page, RIGHT, 81, 100));
    await inspect(page, `${name}-2-link`);

    await enter(page, 'Next: The price');
    await reads(page, /sent \d+ % more control messages/);
    const [left, right] = [Number(await figure(page, LEFT)), Number(await figure(page, RIGHT))];
    check(`the counts of ${left} and ${right} control messages exclude the 320 requests`, left > 50 && left < right && right < 320);
    await inspect(page, `${name}-3-price`);

    await enter(page, 'Next: Growth');
    await reads(page, 'only the decentralised cluster gains capacity');
    const factor = async (title) => Number((await figure(page, title)).slice(2));
    check('the figures of growth support that sentence', await factor(LEFT) < 1.2 && await factor(RIGHT) > 5);
    await inspect(page, `${name}-4-growth`);
    await enter(page, 'Next: Summary');
    check('the lesson ends on its summary', await page.evaluate(() => document.activeElement.textContent), 'Summary');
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
