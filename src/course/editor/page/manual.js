// Shows pages of the site's manual, so that the command line and the browser share one handout.
import { element } from '../../playground/page/dom.js';
import { get } from './files.js';

async function readArticle(name) {
    const response = await get(`../docs/course/assignments/${name}.html`);
    const article = new DOMParser().parseFromString(await response.text(), 'text/html').querySelector('article');
    for (const extra of article.querySelectorAll('.headerlink, .md-button')) extra.remove();
    for (const table of article.querySelectorAll('table')) table.tabIndex = 0; // A wide table scrolls, also by keyboard.
    for (const link of article.querySelectorAll('a[href]')) {
        Object.assign(link, { href: new URL(link.getAttribute('href'), response.url), target: '_blank' });
    }
    return article;
}

function section(article, id) {
    const nodes = [article.querySelector(`h2#${id}`)].filter(Boolean);
    for (let next = nodes[0]?.nextElementSibling; next && next.tagName !== 'H2'; next = next.nextElementSibling) nodes.push(next);
    return nodes;
}

const note = (text) => element('p', { className: 'note' }, text);

// The ids of the manual's headings could collide with those of this page.
function withoutIds(article) {
    for (const node of article.querySelectorAll('[id]')) node.removeAttribute('id');
    return article;
}

// A student in a browser has no repository, so the commands that start real nodes come from a download.
function offerRuntime(commands) {
    const link = element('a', { href: 'dynamo-run.pyz', download: 'dynamo-run.pyz' }, 'dynamo-run.pyz');
    commands.before(element('p', { className: 'note' }, 'Download your file and ', link, ' into one folder, and type these commands there.'));
    commands.textContent = commands.textContent.replace(/dynamo +#/, 'dynamo up dynamo.py  #').replaceAll('scripts/lab.sh run dynamo', 'python3 dynamo-run.pyz');
}

export async function handout(name) {
    const article = await readArticle(name);
    const blockWith = (text) => [...article.querySelectorAll('pre')].find((block) => block.textContent.includes(text));
    blockWith('lab.sh start')?.replaceWith(note('Grading needs no commands on this page. Write Python in the editor, and press Run.'));
    if (name === 'dynamo') offerRuntime(blockWith('lab.sh run'));
    for (const item of article.querySelectorAll('li')) if (item.textContent.trim().startsWith('In C, ')) item.remove();
    section(article, 'on-real-nodes')[0]?.after(note('This experiment needs Gureum on Linux. It earns no points from the grader.'));
    section(article, 'the-last-step-availability')[0]?.after(note('On this page, choose "Availability plot" beside the button Run.'));
    return withoutIds(article);
}

export async function help() {
    const article = await readArticle('browser');
    for (const node of section(article, 'publishing-the-page')) node.remove();
    article.append(element('p', {}, element('a', { href: 'licenses.txt', target: '_blank' }, 'Licences of the editor')));
    return withoutIds(article);
}
