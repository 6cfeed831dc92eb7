// The texts that have been replaced in the editor. Each has its own entry in the storage, so two tabs cannot overwrite each other's list.
import { download } from './files.js';
import { stored, storedNames } from './storage.js';

const VERSIONS_MAX = 10;

export function openVersions(filename) {
    const stem = `${filename}.replaced`; // The time follows, if it is known.
    const unstored = new Map(); // by name: the texts that the storage has refused

    // Returns { name, time, text } for each version, the newest first.
    const list = () => [...storedNames().filter((name) => name.startsWith(stem)), ...unstored.keys()]
        .map((name) => ({ name, time: Number(name.slice(stem.length)), text: unstored.get(name) ?? stored(name).read() }))
        .filter(({ text }) => text !== null)
        .sort((a, b) => b.time - a.time);

    // `successor` is the text that takes the place of `text`. It does not count, so restoring a version never pushes another one out.
    function keep(text, successor) {
        const older = list();
        const name = stem + Math.max(Date.now(), (older[0]?.time ?? 0) + 1); // The clock may have been set back.
        const isStored = stored(name).write(text);
        if (!isStored) {
            unstored.set(name, text);
            download(filename, text);
        }
        const surplus = older.filter((version) => ![text, successor].includes(version.text)).slice(VERSIONS_MAX - 1);
        for (const version of [...surplus, ...older.filter((other) => other.text === text)]) {
            unstored.delete(version.name);
            if (isStored) stored(version.name).remove();
        }
    }

    return { list, keep };
}
