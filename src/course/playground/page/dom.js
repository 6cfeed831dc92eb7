// All text enters the page through textContent, so the user's keys and values are never parsed as markup.
export const byId = (id) => document.getElementById(id);

export function element(tag, properties = {}, ...children) {
    const made = Object.assign(document.createElement(tag), properties);
    made.append(...children);
    return made;
}

export function button(text, label, onclick) {
    const made = element('button', { type: 'button', className: 'small', textContent: text, onclick });
    made.setAttribute('aria-label', label);
    return made;
}

// A screen reader repeats a live region whenever its text is set.
export function setText(target, text) {
    if (target.textContent !== text) target.textContent = text;
}

// Shows one child per item. A child whose key stays is kept in place, so that it keeps the focus and a click in progress.
export function showList(list, items, keyOf, create, update = () => {}) {
    const wanted = new Set(items.map(keyOf));
    for (const child of [...list.children]) if (!wanted.has(child.dataset.key)) child.remove();
    items.forEach((item, i) => {
        if (list.children[i]?.dataset.key !== keyOf(item)) {
            const child = create(item);
            child.dataset.key = keyOf(item);
            list.insertBefore(child, list.children[i] ?? null);
        }
        update(list.children[i], item);
    });
    while (list.children.length > items.length) list.lastChild.remove();
}
