// The lesson's markup, which the gateway's page and the site share.
import { html } from './api.js';
import { ipAddress } from './network.js';
import { STEPS } from './story.js';
import { SIGNS } from './tables.js';
import { phrase } from './words.js';

const button = (id, key) => phrase('button', key, { id, type: 'button' });
const colour = (view, kind, key) => html('li', { class: `for-${view}` }, html('b', { class: `spot ${kind}` }), ' ', phrase('span', key));
const sign = ([state, text]) => html('li', { class: 'for-management' }, html('b', { class: `word-${state}` }, text), ' ', phrase('span', state));

const balance = (id) => html('div', { class: 'balance' }, phrase('h2', id), html('dl', {},
    phrase('dt', 'advantages', { class: 'advantage' }), phrase('dd', `${id}Advantages`),
    phrase('dt', 'costs', { class: 'cost' }), phrase('dd', `${id}Costs`)));

const lead = ([name, control]) => html('li', { id: `to-${name}` }, control, phrase('p', `${name}Lead`));

export const layout = (panels, { source, leads }) => html('div', { id: 'stage' },
    html('div', { id: 'bar' }, html('div', { id: 'site' }), button('language', 'otherLanguage')),
    html('nav', { id: 'steps', 'data-label': 'steps' }, ...STEPS.map((step, i) =>
        html('button', { id: `step-${step}`, type: 'button' }, html('b', {}, `${i + 1}`), ' ', phrase('span', step)))),
    html('header', {}, html('h1', { id: 'title' }), html('p', { id: 'intro' })),
    html('div', { id: 'networks' }, ...panels),
    html('div', { id: 'conclusion' }, balance('centre'), balance('ring'), html('ul', {}, ...Object.entries(leads).map(lead))),
    html('ul', { id: 'colours' }, phrase('li', 'requests', { class: 'for-requests' }),
        colour('requests', '', 'answered'), colour('requests', 'old', 'stale'), colour('requests', 'failed', 'failed'),
        colour('address', 'change', 'change'),
        phrase('li', 'invitation', { class: 'for-requests wide' }), phrase('li', 'invitation', { class: 'for-address wide' }),
        ...Object.entries(SIGNS).map(sign),
        html('li', { id: 'period', class: 'for-price' }),
        phrase('li', source, { id: 'source' })),
    html('div', { id: 'tell' }, html('p', { id: 'say', role: 'status' }),
        html('div', { class: 'buttons' },
            html('label', { class: 'for-address' }, ipAddress(''), html('input', { id: 'octet', type: 'number', min: 1, max: 254, required: true, 'data-label': 'octet' })),
            button('again', 'changeAgain'), button('repair', 'repair'), html('button', { id: 'next', type: 'button', class: 'main' }))));
