// The student's file: the editor, its saved copy, and the buttons that replace or download the file.
import { byId, element, setText, showList } from '../../playground/page/dom.js';
import { createEditor } from './code.js';
import { download, readSource } from './files.js';
import { onChangeInOtherTab, stored } from './storage.js';
import { openVersions } from './versions.js';

// All versions begin alike, so a version shows its first line that the present code lacks.
function describeVersion({ time, text }, present) {
    const lines = text.trimEnd().split('\n');
    const presentLines = new Set(present.split('\n'));
    const when = time ? new Date(time).toLocaleString('en-GB', { dateStyle: 'medium', timeStyle: 'medium' }) : 'Earlier';
    const size = text === present ? 'your present code' : `${lines.length} ${lines.length === 1 ? 'line' : 'lines'}`;
    return [`${when} · ${size}`, element('code', {}, lines.find((line) => line.trim() && !presentLines.has(line))?.trim() ?? '')];
}

export function openWork(filename, startingText, onChange, onProblem) {
    const saved = stored(filename);
    const versions = openVersions(filename);
    let known = saved.read(); // the saved text, as this tab has last read or written it
    const editor = createEditor(byId('code'), known ?? startingText, save);

    function keep(text, successor) {
        if (text?.trim() && ![startingText, successor].includes(text)) versions.keep(text, successor);
        showVersions();
    }

    function save(overwritten) {
        const text = editor.text();
        if (overwritten) keep(overwritten, text); // Undo does not outlive a reload.
        if (text !== known) { // Writing another tab's text back could overwrite that tab's next edit.
            if (saved.read() !== known) keep(saved.read(), text); // This tab has not heard of that text yet.
            known = saved.write(text) ? text : saved.read();
        }
        const isSaved = text === known;
        setText(byId('saved'), isSaved ? 'Saved in this browser' : 'This browser cannot save. Download your file.');
        byId('saved').className = isSaved ? '' : 'failed';
        window.onbeforeunload = isSaved ? null : (event) => event.preventDefault();
        onChange();
    }

    function follow() {
        const text = saved.read();
        if (text !== null && text !== known) {
            if (editor.text() !== known) keep(editor.text(), text); // This tab could not save its text.
            known = text;
            editor.replace(text);
        }
        showVersions();
    }

    function replace(text) {
        keep(editor.text(), text);
        editor.replace(text);
    }

    function offer(text, question) {
        const isHarmless = [startingText, text].includes(editor.text());
        if (isHarmless || confirm(`${question} The button "Restore" brings your present code back.`)) replace(text);
    }

    function showVersions() {
        const all = versions.list();
        byId('restore').hidden = all.length === 0;
        if (!byId('versions').open) return;
        showList(byId('version-list'), all, (version) => version.name,
            (version) => element('button', { onclick: () => replace(version.text) }),
            (view, version) => view.replaceChildren(...describeVersion(version, editor.text())));
    }

    onChangeInOtherTab(follow);
    setText(byId('filename'), filename);
    showVersions();
    byId('restore').onclick = () => {
        byId('versions').showModal();
        showVersions();
    };
    byId('reset').onclick = () => offer(startingText, 'Replace your code with the starting file?');
    byId('download').onclick = () => download(filename, editor.text());
    byId('open').onclick = () => byId('file').click();
    byId('file').onchange = async ({ target }) => {
        try {
            for (const file of target.files) offer(await readSource(file), `Replace your code with ${file.name}?`);
        } catch (error) {
            onProblem(`${error.message} Your code is unchanged.`);
        }
        target.value = '';
    };
    return editor;
}
