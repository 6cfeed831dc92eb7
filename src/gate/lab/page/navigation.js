// The navigation that the lesson, the playground, the editor and the manual share.

export const PATHS = {
    lesson: '',
    course: 'docs/course/syllabus.html#week-1-one-server',
    playground: 'playground/index.html',
    editor: 'editor/index.html',
    manual: 'overview.html',
};
const ENGLISH = { name: 'Site', lesson: 'Lesson', course: 'Course', playground: 'Playground', editor: 'Editor', manual: 'Manual' };

export const ALL_PAGES = Object.keys(PATHS);

// The same built folder is served alone, by the gateway and inside the site, so its pages.txt names the pages around it.
export async function listedPages() {
    try {
        const response = await fetch('pages.txt');
        return response.ok ? (await response.text()).split(/\s+/) : [];
    } catch {
        return [];
    }
}

// Returns the <nav>. It shows the current page and the other `pages` that exist. `root` is the path to the lesson's folder.
export function navigation({ current, pages = [], root = current === 'lesson' ? './' : '../', labels = {} }) {
    const words = { ...ENGLISH, ...labels };
    const make = (tag, properties) => Object.assign(document.createElement(tag), properties);
    const bar = make('nav', { className: 'site-navigation' });
    bar.setAttribute('aria-label', words.name);
    bar.append(make('b', { textContent: 'Gureum', lang: 'en' }));
    for (const page of ALL_PAGES) {
        if (page === current) {
            bar.appendChild(make('span', { textContent: words[page] })).setAttribute('aria-current', 'page');
        } else if (pages.includes(page)) {
            bar.append(make('a', { textContent: words[page], href: root + PATHS[page] }));
        }
    }
    return bar;
}
