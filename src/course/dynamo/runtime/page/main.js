// The student's hub beside the student's peers. Each poll also keeps the supervisor's load going.
import { byId, meet, persist, setText, sleep } from '../../../../gate/lab/page/api.js';
import { switchLanguage, translatePage } from '../../../../gate/lab/page/words.js';
import { makePanel } from './panel.js';
import { text } from './texts.js';

const POLL_MS = 400;

const panels = Object.fromEntries(['server', 'hub', 'peers'].map((design) => [design, makePanel(design)]));
let latest = { file: '', clusters: {} };

function draw() {
    const { file, clusters } = latest;
    translatePage();
    document.title = text('title');
    setText(byId('title'), text('title'));
    setText(byId('intro'), file && text('intro', file));
    for (const element of document.querySelectorAll('[data-own]')) setText(element, text(element.dataset.own));
    for (const [design, panel] of Object.entries(panels)) panel.update(clusters[design], !file);
    panels.server.element.hidden = !clusters.server;
    panels.hub.element.hidden = Boolean(clusters.server);
}

byId('networks').append(...Object.values(panels).map(({ element }) => element));
byId('language').addEventListener('click', () => {
    switchLanguage();
    draw();
});
for (;;) {
    draw();
    await sleep(POLL_MS);
    latest = await persist(meet, () => text('gone'));
}
