// CodeMirror, set up for Python. style.css holds the colours.
import { indentWithTab, isolateHistory } from '@codemirror/commands';
import { python } from '@codemirror/lang-python';
import { indentUnit, syntaxHighlighting } from '@codemirror/language';
import { EditorState, Transaction } from '@codemirror/state';
import { Decoration, EditorView, keymap } from '@codemirror/view';
import { classHighlighter } from '@lezer/highlight';
import { basicSetup, minimalSetup } from 'codemirror';

// Indentation has a meaning in Python, so the rest of a wrapped line must not begin at the left margin.
const hangingIndent = EditorView.decorations.compute(['doc'], ({ doc }) => Decoration.set(Array.from({ length: doc.lines }, (_, i) => {
    const { text, from } = doc.line(i + 1);
    return Decoration.line({ attributes: { style: `text-indent: calc(${text.search(/[^ ]|$/)}ch + var(--hang)) hanging` } }).range(from);
})));

const create = (parent, doc, label, ...extensions) => new EditorView({
    parent,
    doc,
    extensions: [extensions, python(), syntaxHighlighting(classHighlighter), EditorView.lineWrapping, hangingIndent,
        EditorView.contentAttributes.of({ 'aria-label': label, tabindex: '0' })],
});

export const showCode = (parent, text, label) => create(parent, text, label, minimalSetup, EditorState.readOnly.of(true));

// Returns the old text if the student has deleted or replaced most of it at once, and otherwise null.
function overwrittenBy({ changes, startState, transactions }) {
    let removed = 0;
    changes.iterChangedRanges((from, to) => { removed += to - from; });
    const isStudents = transactions.some((transaction) => transaction.annotation(Transaction.userEvent));
    return isStudents && removed > Math.max(1, changes.length / 2) ? startState.doc.toString() : null;
}

export function createEditor(parent, text, onChange) {
    const view = create(parent, text, 'Your code', basicSetup, indentUnit.of('    '), keymap.of([indentWithTab]),
        EditorView.updateListener.of((update) => update.docChanged && onChange(overwrittenBy(update))));
    return {
        text: () => view.state.doc.toString(),
        replace: (insert) => view.dispatch({ changes: { from: 0, to: view.state.doc.length, insert }, annotations: isolateHistory.of('full') }),
        goTo(number) {
            const { to } = view.state.doc.line(Math.min(Math.max(number, 1), view.state.doc.lines));
            view.dispatch({ selection: { anchor: to }, effects: EditorView.scrollIntoView(to, { y: 'center' }) });
            view.focus();
        },
    };
}
