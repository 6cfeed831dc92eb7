// The page of a student's own Dynamo. tests/cluster/course/dynamo_page_test.sh starts the store.
import { PATIENCE_MS, browser, check, folder, run, url } from './browser.mjs';

const page = await browser.newPage({ viewport: { width: 1280, height: 720 }, locale: 'en-GB' });
const errors = [];
page.setDefaultTimeout(PATIENCE_MS);
page.on('pageerror', (error) => errors.push(error.message));
page.on('console', (message) => message.type() === 'error' && errors.push(message.text()));

const click = (design, name) => page.locator(`#${design} .computer`, { hasText: name }).click();
const picture = (name) => folder && page.screenshot({ path: `${folder}/dynamo-${name}.png` });

async function shows(text, selector, hasText) {
    await page.locator(selector, { hasText }).first().waitFor();
    check(text, true);
}

await run({
    async contrast() {
        await page.goto(url);
        for (const design of ['hub', 'peers']) await shows(`the ${design}: all requests are answered`, `#${design} .facts`, '50 of the last 50');
        await page.locator('#peers .dot').first().waitFor({ state: 'attached' });
        await click('peers', 'n1');
        await shows('a click switches a peer off', '#peers .facts', 'Switched off: n1.');
        await page.locator('#hub .computer.hub').click();
        await shows('without the hub, no request is answered', '#hub strong', /^0 %$/);
        await shows('the peers answer all', '#peers strong', /^100 %$/);
        await picture('contrast');
        await page.locator('#hub .computer.hub').click();
        await shows('a second click brings the hub back', '#hub strong', /^[1-9]/);
        await page.locator('#language').click();
        await shows('the page speaks Korean', '#peers .facts', '꺼짐: n1');
        await page.setViewportSize({ width: 375, height: 700 });
        check('it fits a narrow window', await page.evaluate(() => document.documentElement.scrollWidth <= innerWidth));
        await picture('narrow');
        check('it has no errors', errors, []);
    },
    async halfFinished() {
        await page.goto(url);
        await shows('unwritten peers are explained', '#peers .idea', 'Peer.on_request() was empty');
        await shows('wrong answers are counted', '#server .facts', 'did not return the latest acknowledged put');
        check('the server stands in for the hub', await page.locator('#hub').isHidden());
        await page.locator('#server .computer').click();
        await shows('the server is off', '#server .facts', 'Switched off: n1.');
        await page.locator('#server .computer').click();
        await shows('an exception shows its traceback, as text', '#server pre', /"first.py", line \d+, in __init__[^]*<b>old<\/b>/);
        await picture('exception');
        check('the page has no errors', errors, []);
    },
});
