// The page of a class of 32 nodes, two of which are dead, on a projector. browser.mjs describes the arguments.
import { browser, check, folder, PATIENCE_MS, run, url } from './browser.mjs';

const SCREEN = { width: 1280, height: 720 };
const LEGIBLE_PX = 16;

const labelsOf = (page) => page.$$eval('#ring .name', (list) => list.map((it) => {
    const { left, right, top, bottom } = it.getBoundingClientRect();
    const px = parseFloat(globalThis.getComputedStyle(it).fontSize) * it.getScreenCTM().a;
    return { text: it.textContent, word: it.dataset.word, left, right, top, bottom, px };
}));

const overlap = (a, b) => a !== b && a.left < b.right && b.left < a.right && a.top < b.bottom - 1 && b.top < a.bottom - 1;

async function names() {
    for (const colorScheme of ['light', 'dark']) {
        const context = await browser.newContext({ viewport: SCREEN, colorScheme, reducedMotion: 'reduce' });
        context.setDefaultTimeout(PATIENCE_MS);
        const page = await context.newPage();
        page.on('pageerror', (error) => check('the page has no error', error.message, ''));
        await page.goto(url);
        await page.waitForFunction(() => document.getElementById('summary').textContent.startsWith('32 nodes, 30 alive'));
        const labels = await labelsOf(page);
        const panel = await page.locator('#ring-panel').boundingBox();
        const failing = (test) => labels.filter(test).map((it) => it.text);
        if (folder) await page.screenshot({ path: `${folder}/projector-${colorScheme}.png` });
        check(`${colorScheme}: all 32 labels differ`, new Set(labels.map((it) => it.text)).size, 32);
        check(`they are at least ${LEGIBLE_PX} pixels high`, failing((it) => it.px < LEGIBLE_PX), []);
        check('they are in their panel, and visible without scrolling',
            failing((it) => it.left < panel.x || it.right > panel.x + panel.width || it.top < 0 || it.bottom > SCREEN.height), []);
        check('none covers another', failing((it) => labels.some((other) => overlap(it, other))), []);
        check('the dead nodes stand out', failing((it) => it.word === 'dead').length, 2);
        await context.close();
    }
}

await run({ names });
