// The student's file: the editor, its saved copy, and the buttons that replace or download the file.
import { byId, setText } from '../../playground/page/dom.js';
import { createEditor } from './code.js';
import { download, readSource } from './files.js';
import { stored } from './storage.js';

export function openWork(filename, startingText, onChange, onProblem) {
    const saved = stored(filename);
    const replaced = stored(`${filename}.replaced`);
    const editor = createEditor(byId('code'), saved.read() ?? startingText, save);
    let followed = null; // Writing another tab's text back could overwrite that tab's next edit.

    function save() {
        const isSaved = editor.text() === followed || saved.write(editor.text());
        followed = null;
        setText(byId('saved'), isSaved ? 'Saved in this browser' : 'This browser cannot save. Download your file.');
        byId('saved').className = isSaved ? '' : 'failed';
        window.onbeforeunload = isSaved ? null : (event) => event.preventDefault();
        onChange();
    }

    function replace(text, question) {
        if (editor.text() !== startingText && editor.text() !== text) {
            if (!confirm(`${question} The button "Restore" brings your present code back.`)) return;
            if (!replaced.write(editor.text())) download(filename, editor.text());
        }
        editor.replace(text);
        byId('restore').hidden = !replaced.read();
    }

    saved.onChangeInOtherTab(() => {
        followed = saved.read();
        if (followed !== null) editor.replace(followed);
    });
    setText(byId('filename'), filename);
    byId('restore').hidden = !replaced.read();
    byId('restore').onclick = () => replace(replaced.read() ?? editor.text(), 'Go back to the code that you last replaced?');
    byId('reset').onclick = () => replace(startingText, 'Replace your code with the starting file?');
    byId('download').onclick = () => download(filename, editor.text());
    byId('open').onclick = () => byId('file').click();
    byId('file').onchange = async ({ target }) => {
        try {
            for (const file of target.files) replace(await readSource(file), `Replace your code with ${file.name}?`);
        } catch (error) {
            onProblem(`${error.message} Your code is unchanged.`);
        }
        target.value = '';
    };
    return editor;
}
