// A text in the browser's storage, which may be full or switched off. The key includes the path, because courses can share a host.
export function stored(name) {
    const key = `gureum:${new URL('.', location.href).pathname}${name}`;
    return {
        read() {
            try {
                return localStorage.getItem(key);
            } catch {
                return null;
            }
        },
        write(text) {
            try {
                localStorage.setItem(key, text);
                return true;
            } catch {
                return false;
            }
        },
        onChangeInOtherTab: (listener) => window.addEventListener('storage', (event) => event.key === key && listener()),
    };
}
