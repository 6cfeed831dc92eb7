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

export async function handout(name) {
    const article = await readArticle(name);
    [...article.querySelectorAll('pre')].find((block) => block.textContent.includes('lab.sh start'))?.replaceWith(
        note('On this page you need no commands. Write Python in the editor, and press Run.'));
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
