// Whether the page shows only an example and its player, or all controls. The browser remembers the user's own choice.
import { byId, setText } from './dom.js';

const STORAGE_KEY = 'gureum-playground-controls';

export const controlsAreShown = () => !byId('controls').hidden;

export function showControls(shown) {
    byId('controls').hidden = !shown;
    document.body.classList.toggle('full', shown);
    byId('more').setAttribute('aria-expanded', shown);
    setText(byId('more'), shown ? 'Fewer controls' : 'More controls');
}

// A browser that blocks site data throws on any use of localStorage. The choice then lasts until the page is closed.
function withStorage(use) {
    try {
        return use(localStorage);
    } catch {
        return null;
    }
}

export function restoreControls() {
    showControls(withStorage((storage) => storage.getItem(STORAGE_KEY)) === 'shown');
}

export function toggleControls() {
    showControls(!controlsAreShown());
    withStorage((storage) => storage.setItem(STORAGE_KEY, controlsAreShown() ? 'shown' : 'hidden'));
    byId('request').scrollIntoView({ block: 'nearest' });
}
