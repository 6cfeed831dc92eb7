// The first page, the playground and the editor in Firefox, through Puppeteer. URL is the gateway's address or the site's folder.
import { fileURLToPath } from 'node:url';
import { PATIENCE_MS, browser, check, folder, run, serveSite, url } from './browser.mjs';
import { LEFT, RIGHT, violations } from './lesson.mjs';

const site = url.startsWith('http:') ? url : await serveSite('/repository/');
const page = await browser.newPage();
page.setDefaultTimeout(PATIENCE_MS);
page.on('pageerror', (error) => check('the page throws no exception', error.message, ''));
page.on('dialog', (dialog) => dialog.accept());
await page.setViewport({ width: 1280, height: 720 });

const click = (selector) => page.locator(selector).click();
const texts = (selector) => page.$$eval(selector, (all) => all.map((it) => it.textContent));
const shows = (selector, text) => page.waitForFunction((where, what) => document.querySelector(where)?.textContent.includes(what), {}, selector, text);

async function inspect(name) {
    if (folder) await page.screenshot({ path: `${folder}/firefox-${name.replaceAll(' ', '-')}.png` });
    check(`${name}: the page fits, and passes axe-core`, [await page.evaluate(() => document.documentElement.scrollWidth <= innerWidth), await violations(page)], [true, []]);
}

await run({
    async lesson() {
        const titles = new Set();
        const advance = async () => {
            const label = await (await page.waitForSelector('#next[aria-disabled=false]')).evaluate((it) => it.textContent);
            titles.add(...await texts('#title'));
            await click('#next');
            await page.waitForFunction((before) => document.getElementById('next').textContent !== before, {}, label);
        };
        await page.goto(site);
        await shows('body', 'All computers are on.');
        await advance();
        await page.waitForFunction((...names) => names.map((name) => parseInt(document.querySelector(`[aria-label="${name}"] strong`).textContent, 10))
            .join() === '0,100', {}, LEFT, RIGHT);
        await inspect('the lesson without the centre');
        while (!await page.$('#beside[data-view=summary]')) await advance();
        check('the main button leads through the six steps to the summary', titles.size, 6);
        await click('#language');
        await page.waitForSelector('html[lang=ko]');
        await inspect('the Korean summary');
    },

    async playground() {
        await page.goto(`${site}playground/index.html`);
        await click('#play');
        await shows('#play', 'Replay');
        check('Play runs the first example', await texts('#actions b'), ['→\u00a0ok', '→\u00a0“hello”']);
        await click('#more');
        await click('button[value=delete]');
        await shows('#caption', 'have a tombstone');
        await inspect('the playground');
        await click('#diagram');
        await page.waitForSelector('#events .arrow', { visible: true });
        await inspect('its diagram');
    },

    async editor() {
        const grade = async (part) => {
            await page.waitForSelector(`#part [value=${part}]`);
            await page.select('#part', part);
            await click('#run');
            await page.waitForSelector('#stages section');
            await shows('#status', 'Finished');
        };
        await page.goto(`${site}editor/index.html?quorum`);
        await page.waitForSelector('#part [value=unit]');
        await (await page.$('#file')).uploadFile(fileURLToPath(new URL('solution.py', import.meta.url)));
        await shows('#saved', 'Saved');
        await click('#reset');
        await page.reload();
        await click('#restore');
        await click('#version-list button');
        await grade('scenarios');
        check('the solution survives Reset and a reload, and passes', await page.$eval('#score', (it) => it.className), 'passed');

        await page.goto(`${site}editor/index.html?dynamo`);
        await click('#code .cm-line');
        await page.keyboard.down('Control');
        await page.keyboard.press('End');
        await page.keyboard.up('Control');
        await page.keyboard.type('print("typed")');
        await grade('server');
        check('typed code runs, at each start of a node', [...new Set((await texts('.printed'))[0].split('\n'))], ['typed']);
        await inspect('the results');
        await click('::-p-text(Show diagram)');
        const frame = await (await page.waitForSelector('iframe')).contentFrame();
        check('a failure has a diagram', await (await frame.waitForSelector('svg[role=img]')).evaluate((it) => it.textContent.includes('get k0')));
        if (folder) await page.screenshot({ path: `${folder}/firefox-diagram.png` });
    },
});
