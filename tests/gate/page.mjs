// What a class does in the page, in a real browser: node page.mjs CHROMIUM URL CASE [FOLDER]. Prints TAP. FOLDER: pictures
// are written there.
import { execFileSync } from 'node:child_process';
import { createServer, request as connect } from 'node:http';
import { browser, check, folder, PATIENCE_MS, run, url } from './browser.mjs';

async function open(options = {}, address = url) {
    const context = await browser.newContext({ viewport: { width: 1280, height: 1000 }, ...options });
    context.setDefaultTimeout(PATIENCE_MS);
    const page = await context.newPage();
    page.on('pageerror', (error) => check('the page has no error', error.message, ''));
    await page.goto(address);
    await page.waitForSelector('#ring .node');
    return page;
}

const node = (page, name) => page.getByRole('button', { name: new RegExp(`^${name},`) });
const seen = (page, name, word) => page.getByRole('button', { name: new RegExp(`^${name}, (.*, seen as )?${word},`) }).waitFor();
// The page moves to another gate when its own dies: a condition that is waited for may meet one that is half loaded.

// Of the last 30 s, in which a busy machine may have kept some waiting.
const allAnswered = (page) => page.waitForFunction(() => document.getElementById('available')?.textContent === '100 %');

// Sticky panels move when a click scrolls the page, so positions are measured at the top of the page.
const tops = (page) => page.$$eval('main > section:not([hidden])', (list) => {
    globalThis.scrollTo(0, 0);
    return list.map((it) => Math.round(it.getBoundingClientRect().top + scrollY));
});

async function order(page, name, deed) {
    if (name) await node(page, name).click();
    await page.click(`[data-order=${deed}]`);
}

async function put(page, key, value, via = '') {
    await page.fill('#key', key);
    await page.fill('#value', value);
    await page.selectOption('#via', via);
    await page.click('button[value=put]');
    await page.waitForFunction(() => /^put: /.test(document.getElementById('answer')?.textContent));
    return page.textContent('#answer');
}

async function seeItHold() {
    const page = await open();
    const places = await tops(page);
    await page.click('#load-button');
    await allAnswered(page);
    check('the load is answered, and nothing jumps', await tops(page), places);
    await page.click('#pause');
    await page.waitForFunction(() => {
        document.getElementById('step').click();
        return document.querySelectorAll('#ring-dots .dot').length === 1; // not each step is a message
    });
    check('a request can be taken step by step', /^(put|get), \d+ of \d+: /.test(await page.textContent('#step-text')));
    await page.click('#pause');

    await order(page, 'n3', 'pause');
    await page.getByRole('button', { name: /^n3, paused, seen as dead,/ }).waitFor();
    check('what the others think of a node stands beside what is true', (await page.textContent('#node-text')).startsWith('n3 is paused, the other nodes see it as dead'));
    await order(page, 'n3', 'back');
    await seen(page, 'n3', 'alive');

    await order(page, 'n2', 'kill');
    await seen(page, 'n2', 'dead');
    await allAnswered(page);
    check('n2 is dead, and all is answered', true);
    await page.waitForFunction(() => /^data: safe .*\nrequests: all kinds work\nnext: Bring back n2$/.test(document.getElementById('health')?.textContent));
    check('the page says how whole the data is', true);
    check('what happened is told', (await page.textContent('#events')).includes('n2 is dead'));
    await order(page, 'n2', 'back');
    await seen(page, 'n2', 'alive');

    // The same with the gate's own node: the page goes on elsewhere, with its load.
    const before = page.url();
    await order(page, 'n1', 'kill');
    await page.waitForURL((now) => now.port !== new URL(before).port);
    await seen(page, 'n1', 'dead');
    await page.waitForFunction(() => document.getElementById('load-button')?.textContent === 'Stop');
    check('the page goes on at another gate, and so does its load', (await page.textContent('#events')).includes('another gateway'));
    await order(page, 'n1', 'back');
    await seen(page, 'n1', 'alive');
    await page.click('#load-button');
    await page.context().close();
}

async function cutIt() {
    const page = await open();
    await node(page, 'n4').click();
    await page.fill('#line-delay', '50');
    await page.click('#line-form button');
    await page.waitForSelector('#ring .slow-text');
    check('a slow connection is drawn', await page.textContent('#ring .slow-text'), '50 ms');
    const boxes = {};
    for (const name of ['n1', 'n2', 'n3', 'n4', 'n5']) boxes[name] = await node(page, name).boundingBox();
    const between = (a, b) => ({ x: (boxes[a].x + boxes[b].x + boxes[a].width) / 2, y: (boxes[a].y + boxes[b].y + boxes[a].height) / 2 });
    const [from, to] = [between('n5', 'n1'), between('n2', 'n3')];
    const beyond = (p, q) => ({ x: p.x + (p.x - q.x) / 3, y: p.y + (p.y - q.y) / 3 });
    await page.mouse.move(beyond(from, to).x, beyond(from, to).y);
    await page.mouse.down();
    await page.mouse.move(from.x, from.y, { steps: 5 });
    await page.mouse.move(beyond(to, from).x, beyond(to, from).y, { steps: 5 });
    await page.mouse.up();
    await page.waitForFunction(() => document.getElementById('summary')?.textContent.includes('the network is partitioned'));
    check('a line through the ring cuts it', (await page.textContent('#summary')).match(/partitioned: (.*)/)[1].split(' · ')[0], 'n1 n2 | n3 n4 n5');
    check('the cut stays drawn', (await page.getAttribute('#ring .cut', 'd')).startsWith('M'));
    check('both sides take a put', [await put(page, 'city', 'Seoul', 'n1'), await put(page, 'city', 'Busan', 'n4')].map((text) => text.startsWith('put: ok')), [true, true]);
    await order(page, '', 'heal');
    await page.waitForFunction(() => !document.getElementById('summary').textContent.includes('partitioned') && !document.querySelector('#ring .slow-text, #ring .cut[d^=M]'));
    check('Heal undoes the cut and the slow connection', true);
    await page.waitForFunction(() => [...document.querySelectorAll('#copies td:nth-child(3)')].filter((cell) => cell.textContent === 'Busan').length >= 3);
    check('the newer one wins at all homes', true);
    await page.context().close();
}

async function findKey() {
    const page = await open();
    const evil = '<img src=x onerror="document.title=1">';
    check('any text can be put', (await put(page, evil, evil)).startsWith('put: ok'));
    await page.click('button[value=get]');
    await page.waitForFunction(() => document.getElementById('answer')?.textContent.startsWith('get: ok'));
    check('and stays text', [(await page.textContent('#answer')).includes(evil), await page.locator('main img').count(), await page.title()], [true, 0, 'Gureum']);
    await page.waitForFunction(() => document.querySelectorAll('#copies .key-home').length === 3);
    await page.waitForFunction(() => document.querySelectorAll('#ring .node.home').length === 3);
    check('its three homes light up', true);
    check('the story is told', (await page.textContent('#story')).includes('answer'));
    check('by keyboard: an arrow goes to the next node, Enter chooses it', await (async () => {
        await node(page, 'n1').focus();
        await page.keyboard.press('ArrowRight');
        await page.keyboard.press('Enter');
        return page.textContent('#node-title');
    })(), 'n2');
    await page.context().close();
}

// page_test.sh has stored the collections.
async function showValues() {
    const page = await open();
    const enter = async (field, text, result) => {
        await page.fill(field, text);
        await page.press(field, 'Enter');
        await page.locator('#answer', { hasText: result }).waitFor();
    };
    const shown = async () => [(await page.textContent('#answer')).replace(/ \([\d.]+ ms\)$/, ''), await page.textContent('#copies td:nth-child(3)')];
    await enter('#key', 'long', 'get:');
    await enter('#value', 'x'.repeat(5000), 'put: ok');
    await page.fill('#value', '');
    await enter('#key', 'long', 'get: ok');
    await page.locator('#copies tr:first-child', { hasText: 'xxx' }).waitFor();
    check('Enter in the key field reads the key, and a long value is shortened', await shown(), [`get: ok: ${'x'.repeat(48)}…`, `${'x'.repeat(48)}…`]);
    await enter('#key', 'poem', 'get:');
    await enter('#value', '가'.repeat(100), 'put: ok');
    await page.locator('#copies tr:first-child', { hasText: '…' }).waitFor();
    check('a long text stays text where 200 bytes end inside a character', (await shown())[1], `${'가'.repeat(48)}…`);
    await page.fill('#value', '');
    for (const [key, name] of [['fields', 'a Redis hash'], ['scores', 'a Redis sorted set']]) {
        await enter('#key', key, 'get: ok');
        await page.locator('#copies tr:first-child', { hasText: name }).waitFor();
        check(`${name} is named`, await shown(), [`get: ok: ${name}`, name]);
    }
    await page.context().close();
}

async function grow() {
    const page = await open();
    await order(page, '', 'add');
    await order(page, '', 'add');
    // The tour has added and removed nodes, so the names of the new ones are not known.
    await page.waitForFunction(() => document.getElementById('summary')?.textContent === '7 nodes, 7 alive');
    check('two nodes are added, one right after the other', await page.locator('#ring .node').count(), 7);
    await page.context().close();
}

// A server of our own: what it says to each request is up to `answer`.
async function serve(answer) {
    const server = createServer(answer);
    await new Promise((resolve) => { server.listen(0, '127.0.0.1', resolve); });
    return { port: server.address().port, close: () => server.close() };
}

// What a page of another site can try, in its own words; where it has read something, it says so.
async function attack({ host, ports }) {
    const read = [];
    const orders = ['SET stolen 1', 'DEL secret', 'SET secret taken', ''].join('\r\n');
    const patience = () => AbortSignal.timeout(3000);
    const ask = async (address, options) => {
        try {
            const response = await fetch(address, { signal: patience(), ...options });
            const text = await response.text();
            if (text || response.type !== 'opaque') read.push(`${options.method ?? 'GET'} ${address}: ${response.type} ${text}`);
        } catch {
            // refused, as it should be
        }
    };
    const element = (name, attributes, good = 'load') => new Promise((resolve) => {
        const it = Object.assign(document.createElement(name), attributes);
        it.addEventListener(good, () => resolve(true));
        it.addEventListener('error', () => resolve(false));
        setTimeout(resolve, 3000, false);
        document.body.append(it);
    });
    const form = async (action, method, enctype) => {
        const frame = document.createElement('iframe');
        frame.name = `frame${document.forms.length}`;
        const it = Object.assign(document.createElement('form'), { action, method, enctype, target: frame.name });
        const field = document.createElement('textarea');
        field.name = orders;
        field.value = orders;
        it.append(field);
        document.body.append(frame, it);
        const over = new Promise((resolve) => { frame.addEventListener('load', resolve); setTimeout(resolve, 3000); });
        it.submit();
        await over;
        try {
            if (frame.contentDocument?.body.textContent) read.push(`frame of ${action}`);
        } catch {
            // it belongs to the other site
        }
    };
    const socket = (address) => new Promise((resolve) => {
        const it = new WebSocket(address);
        it.onopen = () => { read.push(address); it.send(orders); resolve(); };
        it.onerror = resolve;
        setTimeout(resolve, 3000);
    });
    await Promise.all(ports.flatMap((port) => {
        const site = `http://${host}:${port}`;
        const key = `${site}/kv/secret`;
        return [
            ask(key, {}), ask(`${site}/lab`, {}), ask(key, { mode: 'no-cors' }), ask(`${site}/kv/?key=secret`, { credentials: 'include' }),
            ask(key, { method: 'PUT', body: 'taken' }), ask(key, { method: 'DELETE' }), ask(key, { method: 'POST', mode: 'no-cors', body: orders }),
            ask(`${site}/lab?order=kill&nodes=2`, { method: 'POST', mode: 'no-cors' }),
            ask(`${site}/lab?order=kill&nodes=2`, { method: 'POST', headers: { 'Gureum-Token': 'x' } }),
            ask(`${site}/load?rate=100`, { method: 'POST', mode: 'no-cors' }),
            form(key, 'post', 'text/plain'), form(`${site}/`, 'post', 'multipart/form-data'), form(key, 'get', 'application/x-www-form-urlencoded'),
            element('img', { src: key }).then((shown) => { if (shown) read.push(`image ${key}`); }),
            element('script', { src: key }).then((ran) => { if (ran) read.push(`script ${key}`); }),
            element('script', { src: `${site}/lab` }).then((ran) => { if (ran) read.push(`script ${site}/lab`); }),
            element('link', { rel: 'stylesheet', href: key }).then((used) => { if (used) read.push(`style ${key}`); }),
            socket(`ws://${host}:${port}/kv/secret`), navigator.sendBeacon(key, orders),
        ];
    }));
    return read;
}

// A page of another site has no way in, whatever port of a node or its gate it tries. A name that leads here is no way either.
async function strangers() {
    const own = await open();
    check('there is a secret', await put(own, 'secret', 'kept').then((text) => text.startsWith('put: ok')));
    const http = Number(new URL(url).port);
    const ports = [http - 300, http - 200, http];
    const site = await serve((request, response) => response.setHeader('Content-Type', 'text/html').end('<title>evil</title><body>'));
    const page = await own.context().newPage();
    await page.goto(`http://evil.example:${site.port}/`);
    for (const host of ['127.0.0.1', 'evil.example']) {
        check(`by the name ${host} it reads nothing from the ports of a node, of Redis clients and of HTTP`, await page.evaluate(attack, { host, ports }), []);
    }
    await page.goto(`http://evil.example:${http}/kv/secret`);
    check('the gate does not answer to that name', (await page.textContent('body')).includes('not a name of this gateway'));
    await own.fill('#key', 'secret');
    await own.click('button[value=get]');
    await own.waitForFunction(() => document.getElementById('answer')?.textContent.startsWith('get: '));
    check('it has written nothing', (await own.textContent('#answer')).startsWith('get: ok: kept'));
    await own.fill('#key', 'stolen');
    await own.click('button[value=get]');
    await own.waitForFunction(() => document.getElementById('answer')?.textContent.startsWith('get: no'));
    check('no command got through', true);
    await seen(own, 'n2', 'alive');
    check('and no order', await own.textContent('#load-button'), 'Start');
    site.close();
    await own.context().close();
}

// As https://ops/gureum/, by a proxy that passes on what is below that path.
async function belowPath() {
    const elsewhere = [];
    const gate = new URL(url);
    const proxy = await serve((request, response) => {
        if (!request.url.startsWith('/gureum/')) {
            elsewhere.push(request.url);
            response.writeHead(404).end();
            return;
        }
        const { method, headers } = request;
        request.pipe(connect({ port: gate.port, host: gate.hostname, path: request.url.slice(7), method, headers }, (answer) => {
            response.writeHead(answer.statusCode, answer.headers);
            answer.pipe(response);
        }).on('error', () => response.destroy()));
    });
    const page = await open({}, `http://localhost:${proxy.port}/gureum/`);
    check('below a path a key can be put', (await put(page, 'proxied', 'yes')).startsWith('put: ok'));
    await page.waitForFunction(() => document.querySelectorAll('#copies .key-home').length === 3);
    await page.click('#load-button');
    await page.waitForFunction(() => document.getElementById('load-button')?.textContent === 'Stop');
    await page.click('#load-button');
    await page.waitForFunction(() => document.getElementById('load-button')?.textContent === 'Start');
    check('and everything is asked for there', elsewhere, []);
    await page.context().close();
    proxy.close();
}

// ---- what users met ----

const fetched = (page, address) => page.evaluate((it) => fetch(it).then((response) => response.json()), address);

async function get(page, key, via = '') {
    await page.fill('#key', key);
    await page.selectOption('#via', via);
    await page.click('button[value=get]');
    await page.waitForFunction(() => /^get: /.test(document.getElementById('answer')?.textContent));
    return page.textContent('#answer');
}

async function oddInput() {
    const page = await open();
    for (const key of ['.', '..', 'a b+c/%2e', '?#']) {
        check(`the key ${key} can be put and got`, [(await put(page, key, key)).startsWith('put: ok'), (await get(page, key)).startsWith(`get: ok: ${key} (`)], [true, true]);
    }
    check('the story of a get through any node has the row that came back', /answers ok, [0-9a-f]{16}-/.test(await page.textContent('#story')));
    await page.fill('#rate', '200');
    await page.press('#rate', 'Enter');
    await page.waitForFunction(() => fetch('load').then((it) => it.json()).then((load) => load.rate === 200));
    await page.fill('#rate', '300');
    await page.press('#rate', 'Enter');
    await page.waitForFunction(() => fetch('load').then((it) => it.json()).then((load) => load.rate === 300));
    await page.waitForFunction(() => document.getElementById('load-button')?.textContent === 'Stop');
    check('Enter in the rate sets it, and stops nothing', true);
    await page.click('#load-button');
    await page.context().close();
}

async function byKeyboard() {
    const page = await open();
    for (const name of ['n1', 'n2']) {
        await page.focus(`#cut-nodes input[value=${name}]`);
        await page.keyboard.press('Space');
    }
    await page.focus('#cut-form button');
    await page.keyboard.press('Enter');
    await page.waitForFunction(() => document.getElementById('summary')?.textContent.includes('the network is partitioned'));
    check('the network can be cut by keyboard', (await page.textContent('#summary')).match(/partitioned: (.*)/)[1].split(' · ')[0], 'n1 n2 | n3 n4 n5');
    check('and the page says from where it looks', (await page.textContent('#summary')).includes('the majority view'));
    await page.focus('[data-order=heal][aria-disabled=false]'); // The page can show the partition before the order has ended.
    await page.keyboard.press('Enter');
    await page.waitForFunction(() => !document.getElementById('summary').textContent.includes('partitioned'));
    await page.context().close();
}

async function byFinger() {
    const page = await open({ viewport: { width: 390, height: 844 }, hasTouch: true, isMobile: true });
    const orders = [];
    page.on('request', (request) => { if (request.method() === 'POST') orders.push(request.url()); });
    const box = await page.locator('#ring').boundingBox();
    const finger = await page.context().newCDPSession(page);
    const touch = (type, way) => finger.send('Input.dispatchTouchEvent', { type, touchPoints: way === undefined ? [] : [{ x: box.x + box.width / 2, y: box.y + box.height - 12 - way }] });
    await touch('touchStart', 0);
    for (let way = 30; way < box.height - 24; way += 30) await touch('touchMove', way);
    await touch('touchEnd');
    await page.waitForFunction(() => scrollY > 100);
    check('a finger on the ring scrolls, and cuts nothing', orders, []);
    await page.context().close();
}

async function deaths() {
    const page = await open();
    const about = await fetched(page, 'lab');
    const shell = (words) => execFileSync('bash', ['-c', about.up.replace(/ up --dir/, ` ${words} --dir`)]);
    await page.click('#load-button');
    await put(page, 'lost', 'value');
    await page.waitForFunction(() => document.querySelectorAll('#copies .key-home').length === 3);
    const { homes } = await fetched(page, 'copies/lost');
    const others = ['n1', 'n2', 'n3', 'n4', 'n5'].filter((name) => !homes.includes(name));

    const victim = others[0] === 'n1' ? others[1] : others[0];
    await node(page, victim).click();
    const before = await tops(page);
    await order(page, victim, 'kill');
    await seen(page, victim, 'dead');
    check('nothing jumps when a node dies', await tops(page), before);
    let asked = '';
    page.once('dialog', (dialog) => { asked = dialog.message(); dialog.dismiss(); });
    await page.click('[data-order=remove]');
    check('giving a node up for good is asked about first', /permanently/.test(asked));
    shell(`start ${others.join(' ')}`);

    // All its homes: the others have never heard of it.
    await page.context().close();
    shell(`kill ${homes.join(' ')}`);
    const port = new URL(url).port - 1 + Number(others[0].slice(1));
    const rest = await open({}, `http://localhost:${port}/`);
    check('a key without replicas is not called missing', await get(rest, 'lost').then((text) => text.includes('replicas are unreachable')));
    shell(`kill ${others.join(' ')}`);
    await rest.waitForSelector('#gone code');
    const command = await rest.textContent('#gone code');
    execFileSync('bash', ['-c', `${command} --timeout 120`]);
    await rest.waitForSelector('#gone', { state: 'hidden' });
    await seen(rest, 'n1', 'alive');
    check('when all are dead the page has the command that helps', command.includes('cluster.sh'));
    await rest.context().close();
}

async function hub() {
    const page = await open();
    await page.click('#load-button');
    await allAnswered(page);
    await order(page, 'n1', 'kill');
    await page.waitForFunction(() => parseFloat(document.getElementById('available')?.textContent) < 60);
    check('with a hub the same kill takes everything down, and the page shows it', true);
    await page.context().close();
}

async function pictures() {
    for (const width of [390, 1280, 1920]) {
        for (const colorScheme of ['light', 'dark']) {
            const page = await open({ viewport: { width, height: width === 390 ? 844 : Math.round(width * 0.625) }, colorScheme, reducedMotion: 'reduce' });
            await put(page, 'course/53', 'no centre');
            await node(page, 'n3').click();
            await page.waitForTimeout(1500);
            await page.evaluate(() => scrollTo(0, 0));
            if (folder) await page.screenshot({ path: `${folder}/page-${width}-${colorScheme}.png`, fullPage: width === 390 });
            check(`${width} pixels, ${colorScheme}: nothing is cut off at the side`, await page.evaluate(() => document.documentElement.scrollWidth <= innerWidth));
            await page.context().close();
        }
    }
}

await run({ seeItHold, cutIt, findKey, showValues, oddInput, byKeyboard, byFinger, belowPath, deaths, grow, strangers, hub, pictures });
