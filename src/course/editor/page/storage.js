// Texts in the browser's storage, which may be full or switched off. A key includes the path, because courses can share a host.
const PREFIX = `gureum:${new URL('.', location.href).pathname}`;

function attempt(access, failure) {
    try {
        return access();
    } catch {
        return failure;
    }
}

export const storedNames = () => attempt(() => Object.keys(localStorage), [])
    .filter((key) => key.startsWith(PREFIX)).map((key) => key.slice(PREFIX.length));

export function stored(name) {
    const key = PREFIX + name;
    return {
        read: () => attempt(() => localStorage.getItem(key), null),
        write: (text) => attempt(() => {
            localStorage.setItem(key, text);
            return true;
        }, false),
        remove: () => attempt(() => localStorage.removeItem(key)),
    };
}

// A page that the Back button brings back has missed the events of the meantime.
export function onChangeInOtherTab(listener) {
    for (const type of ['storage', 'pageshow']) window.addEventListener(type, listener);
}
