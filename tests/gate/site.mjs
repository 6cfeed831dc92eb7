// The site's first page and its manual in a real browser. URL is the site's folder.
import { glob } from 'node:fs/promises';
import { check, folder, run, serveSite, servedBytes, url } from './browser.mjs';
import { becomes, choosesLanguage, keepsStep, newPage, reads, recovers, takeLesson, violations } from './lesson.mjs';

const site = await serveSite('/repository/');

async function lesson() {
    const page = await newPage();
    page.on('request', (request) => request.url().startsWith(site) || check('requests stay within the site', request.url(), site));
    await page.goto(site);
    await page.getByText('simulated in your browser').waitFor();
    await takeLesson(page, 'site', async (title, share) => check(`${title} answers ${share} %`, await becomes(page, title, share)));
    check(`the lesson has loaded ${servedBytes} bytes without compression`, servedBytes <= 3e6);
    const links = await page.locator('#conclusion a').evaluateAll((all) => all.map((link) => link.href));
    check('it leads to the course, the playground, the editor and the manual', await Promise.all(links.map(async (link) => (await fetch(link)).status)), [200, 200, 200, 200]);
    check('so does its navigation', await page.locator('.site-navigation a').evaluateAll((all) => all.map((link) => link.href)), links);
    for (const pattern of [/lesson\.wasm/, /story\.js/, /style\.css/]) await recovers(page, pattern, () => page.goto(site), 'All computers are on.');
    await page.close();
    await choosesLanguage(site);
    await keepsStep(site);
}

// Runs in the page: a visitor gives an arbitrary order every two seconds, then repairs everything, and waits for a minute.
async function simulateVisit(seconds) {
    const [{ simulatedClusters }, { load }] = await Promise.all([import('./page/simulation.js'), import('./page/simulator.js')]);
    let [nowMs, seed] = [0, 1];
    const random = (count) => (seed = (seed * 48271) % 2147483647) % count;
    const source = simulatedClusters(() => load('lesson.wasm'), () => nowMs);
    const orderBoth = (...order) => Promise.all(['centre', 'ring'].map((cluster) => source.order(cluster, ...order)));
    const [began, first] = [performance.now(), await source.look()];
    let news = first;
    while (nowMs < seconds * 1000) {
        const node = `${1 + random(5)}`;
        if (nowMs < (seconds - 60) * 1000) await orderBoth(...[['kill', node], ['start', node], ['partition', '2,3/1,4,5'], ['heal-all']][random(4)]);
        else await Promise.all([orderBoth('start', '1,2,3,4,5'), orderBoth('heal-all')]);
        nowMs += 2000;
        news = await source.look();
    }
    return { tookMs: performance.now() - began, simulated: (news.clock - first.clock) / 1e6, failed: [news.centre, news.ring].map((it) => it.seconds.at(-1)[2]) };
}

async function pace() {
    const seconds = 300;
    const page = await newPage({ reducedMotion: 'reduce' });
    await page.goto(site);
    await reads(page, 'All computers are on.');
    const { tookMs, simulated, failed } = await page.evaluate(simulateVisit, seconds);
    check('simulated time follows the clock', simulated, seconds);
    check(`${seconds} s of faults take ${Math.round(tookMs)} ms, so a device ten times slower keeps up`, tookMs * 10 < seconds * 1000);
    check('after the repair, no request fails', failed, [0, 0]);
}

const picture = (page, name) => folder && page.screenshot({ path: `${folder}/site-${name}.png` });

async function search() {
    const page = await newPage();
    const wanted = {
        lock: 'locks', Locks: 'locks', backups: 'operating/backup', backup: 'operating/backup', 'leader election': 'locks', upgrade: 'operating/upgrade',
        transaction: 'reference/transactions', quorums: 'concepts/replication', metric: 'reference/metrics', tls: 'operating/tls',
    };
    for (const [query, name] of Object.entries(wanted)) {
        await page.goto(`${site}overview.html`);
        await page.locator('.md-search-result__meta', { hasText: 'Type to start' }).waitFor({ state: 'attached' });
        await page.fill('.md-search__input', query);
        await page.press('.md-search__input', 'End'); // The theme waits for a key.
        const first = await page.locator('.md-search-result__link').first().evaluate((link) => link.origin + link.pathname);
        check(`a search for "${query}" lists that page first`, first, `${site}docs/${name}.html`);
        if (query === 'backups') await picture(page, 'search');
    }
    check('the results pass axe-core', await violations(page), []);
}

async function wrongAddress() {
    const page = await newPage({ viewport: { width: 375, height: 700 } });
    for (const path of ['lost.html', 'docs/course/lost/', 'editor//a/b.html?raft#x']) {
        await page.goto(site + path);
        await page.locator('base').waitFor({ state: 'attached' });
        const links = await page.locator('a').evaluateAll((all) => all.map((link) => link.href));
        check(`the page for ${path} leads into the site`, [links[0], await Promise.all(links.map(async (link) => (await fetch(link)).status))],
            [`${site}index.html`, Array(5).fill(200)]);
    }
    check('and passes axe-core', await violations(page), []);
    await picture(page, 'not-found');
}

async function accessibility() {
    const page = await newPage();
    const names = ['overview.html', ...await Array.fromAsync(glob('docs/**/*.html', { cwd: url }))];
    const found = [];
    for (const [width, height, sample] of [[1280, 720, names], [375, 700, ['overview.html', 'docs/locks.html', 'docs/course/syllabus.html']]]) {
        await page.setViewportSize({ width, height });
        for (const name of sample) {
            await page.goto(site + name);
            found.push(...(await violations(page)).map((violation) => `${name} at ${width}: ${violation}`));
            if (name === 'docs/locks.html') await picture(page, `manual-${width}`);
        }
    }
    check(`the ${names.length} pages of the manual pass axe-core`, [names.length > 50, found], [true, []]);
}

await run({ lesson, pace, search, wrongAddress, accessibility });
