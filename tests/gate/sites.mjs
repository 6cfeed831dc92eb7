// The page of a cluster with the data centres eu and us, in a real browser: node sites.mjs CHROMIUM URL CASE [FOLDER].
import { browser, check, folder, PATIENCE_MS, run, url } from './browser.mjs';

async function link() {
    const context = await browser.newContext({ viewport: { width: 1280, height: 1300 } });
    context.setDefaultTimeout(PATIENCE_MS);
    const page = await context.newPage();
    page.on('pageerror', (error) => check('the page has no error', error.message, ''));
    const site = (name) => page.locator(`[data-site=${name}]`);
    const press = (name, text) => site(name).locator('button:not([aria-disabled=true])', { hasText: text }).click();
    const picture = (name) => folder && page.screenshot({ path: `${folder}/sites-${name}.png` });

    await page.goto(url);
    await site('us').getByText('local quorums tolerate 1 failure').waitFor();
    check('the nodes are grouped by data centre', await site('us').locator('.site-nodes button').evaluateAll((all) => all.map((it) => it.dataset.order)), ['n4', 'n5', 'n6']);
    check('the link shows its delay', (await page.textContent('#wan')).includes('60 ms each way'));
    await page.fill('#key', 'greeting');
    await page.click('button[value=put]');
    await page.waitForSelector('.walk-site');
    check('a key has one walk in each data centre', await page.locator('.walk-site').allTextContents(), ['in eu', 'in us']);
    check('with three replicas each', await page.locator('#walk-stops [data-role=replica]').count(), 6);
    await page.fill('#rate', '50');
    await page.check('#local');
    await page.click('#load-button');
    await picture('whole');

    await press('us', 'Cut the link');
    await page.getByText(/^global quorums .* are unavailable/).waitFor();
    for (const name of ['eu', 'us']) await site(name).getByText(/\d s behind/).waitFor();
    await page.waitForFunction(() => [...document.querySelectorAll('.site-card p')].every((it) => it.textContent === 'local quorums tolerate 1 failure'));
    check('both sides lag while the link is cut, and keep their local quorums', await page.locator('.site.isolated').count(), 2);
    await picture('cut');
    await page.setViewportSize({ width: 390, height: 900 });
    check('the page fits a phone', await page.evaluate(() => document.documentElement.scrollWidth <= innerWidth));
    await picture('phone');

    await press('eu', 'Heal the link');
    await page.click('#load-button');
    for (const name of ['eu', 'us']) await site(name).getByText('up to date').waitFor();
    await press('us', 'Kill us');
    await site('us').getByText(/^unreachable from/).waitFor();
    await press('us', 'Start us');
    await site('us').getByText('local quorums tolerate 1 failure').waitFor();
    check('a data centre can be killed and started', await site('us').getByRole('button', { name: 'Kill us' }).isVisible());
}

// The data centres default and us are cut off from each other. `url` is the page of a cluster that gained us later, or that of a
// gateway in us that cannot see the files of cluster.sh.
async function cut() {
    const page = await browser.newPage({ viewport: { width: 1280, height: 900 } });
    page.setDefaultTimeout(PATIENCE_MS);
    await page.goto(url);
    await page.getByText(/^global quorums .* are unavailable/).waitFor();
    check('the page opens on the data centres, without the comparison', await page.locator('#beside').isHidden());
    for (const name of ['default', 'us']) await page.waitForSelector(`.isolated[data-site=${name}]`);
    check('the links are drawn as down', await page.locator('.site.isolated').count(), 2);
    if (folder) await page.screenshot({ path: `${folder}/sites-cut-${new URL(url).port}.png` });
}

await run({ link, cut });
