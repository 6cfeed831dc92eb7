// The lesson's markup, which the gateway's page and the site share.
import { html } from './api.js';
import { STEPS } from './story.js';
import { phrase } from './words.js';

const BUILD_COMMANDS = { playground: 'make playground', editor: 'make site' };

const button = (id, key, attributes) => phrase('button', key, { id, type: 'button', ...attributes });
const colour = (kind, key) => html('li', { class: 'for-requests' }, html('b', { class: `spot ${kind}` }), ' ', phrase('span', key));

const balance = (id) => html('div', { class: 'balance' }, phrase('h3', id), html('dl', {},
    phrase('dt', 'advantages', { class: 'advantage' }), phrase('dd', `${id}Advantages`),
    phrase('dt', 'costs', { class: 'cost' }), phrase('dd', `${id}Costs`)));

// A page that has no address here is introduced with the command that builds it.
const lead = ([name, href]) => html('li', { id: `to-${name}` }, phrase(href ? 'a' : 'b', name, { href }), phrase('p', `${name}Lead`),
    href ? '' : html('p', {}, phrase('span', 'buildWith'), html('code', {}, BUILD_COMMANDS[name])));

export const layout = (drawings, { intro, shortcut, links, buttons = [] }) => [
    html('div', { id: 'stage' },
        html('header', {}, phrase('h1', 'title'), shortcut, button('language', 'otherLanguage'),
            html('p', {}, phrase('span', intro), ' ', phrase('span', 'invitation', { class: 'for-requests' }))),
        html('nav', { id: 'steps', 'data-label': 'steps' }, ...STEPS.map((step, i) =>
            html('button', { id: `step-${step}`, type: 'button' }, html('b', {}, `${i + 1}`), ' ', phrase('span', step)))),
        html('div', { id: 'networks' }, ...drawings),
        html('ul', { id: 'colours' }, phrase('li', 'requests', { class: 'for-requests' }),
            colour('', 'answered'), colour('old', 'stale'), colour('failed', 'failed'),
            phrase('li', 'legendRequests', { class: 'for-requests wide' }),
            phrase('li', 'legendPrice', { class: 'for-price' }),
            phrase('li', 'legendGrowth', { class: 'for-growth' })),
        html('div', { id: 'tell' }, html('p', { id: 'say', role: 'status' }),
            html('div', { class: 'buttons' }, html('button', { id: 'next', type: 'button', class: 'main' }), button('repair', 'repair'), ...buttons))),
    html('div', { id: 'conclusion' },
        phrase('h2', 'conclusion', { tabindex: -1 }), balance('centre'), balance('ring'), phrase('p', 'dns'),
        html('ul', {}, ...Object.entries(links).map(lead))),
];
