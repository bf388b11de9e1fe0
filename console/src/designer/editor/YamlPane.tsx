import { autocompletion } from "@codemirror/autocomplete";
import type { CompletionContext } from "@codemirror/autocomplete";
import { defaultKeymap, historyKeymap, indentLess, indentMore } from "@codemirror/commands";
import { yaml } from "@codemirror/lang-yaml";
import { setDiagnostics } from "@codemirror/lint";
import { searchKeymap } from "@codemirror/search";
import { Compartment, StateEffect, StateField } from "@codemirror/state";
import type { Extension, Range } from "@codemirror/state";
import { Decoration, EditorView, keymap, lineNumbers, tooltips } from "@codemirror/view";
import { useEffect, useLayoutEffect, useRef } from "react";
import { rangeOf } from "@/process/model";
import { completeAt } from "./completion";
import styles from "./editor.module.css";
import { hangingIndent } from "./hangingIndent";
import type { LintResult } from "./problems";
import type { EditorStore, Snapshot } from "./store";
import { yamlTheme } from "./yamlTheme";
import type { Vocabulary } from "./useVocabulary";

const COMPLETION = new Compartment();
const SELECTED_LINE = Decoration.line({ class: "cm-selected-step" });
const highlight = StateEffect.define<readonly [number, number] | undefined>();

const selectedLines = StateField.define({
  create: () => Decoration.none,
  update(lines, { effects, changes, newDoc }) {
    const effect = effects.find((each) => each.is(highlight));
    if (!effect) return lines.map(changes);
    const [from, to] = (effect.value as [number, number] | undefined) ?? [0, -1];
    const marked: Range<Decoration>[] = [];
    for (let at = from; at <= Math.min(to, newDoc.length); at = newDoc.lineAt(at).to + 1) {
      marked.push(SELECTED_LINE.range(newDoc.lineAt(at).from));
    }
    return Decoration.set(marked);
  },
  provide: (field) => EditorView.decorations.from(field),
});

/** The extensions that the store's state needs for this pane. */
export function yamlExtensions(): Extension {
  const nonce = document.querySelector<HTMLElement>('meta[property="csp-nonce"]')?.nonce ?? "";
  return [
    EditorView.cspNonce.of(nonce),
    EditorView.contentAttributes.of({ "aria-label": "Process YAML", tabindex: "0" }),
    EditorView.clipboardInputFilter.of((text) => text.replaceAll("\r\n", "\n")),
    tooltips({ position: "fixed" }),
    lineNumbers(),
    hangingIndent,
    yaml(),
    yamlTheme,
    selectedLines,
    COMPLETION.of([]),
    // Escape and then Tab leaves the editor.
    keymap.of([{ key: "Tab", run: indentMore, shift: indentLess }]),
    keymap.of([...defaultKeymap, ...historyKeymap, ...searchKeymap]),
  ];
}

interface Props {
  store: EditorStore;
  snapshot: Snapshot;
  lint: LintResult;
  vocabulary?: Vocabulary;
}

export function YamlPane({ store, snapshot, lint, vocabulary }: Props) {
  const parent = useRef<HTMLElement>(null);
  const { process, selected, error } = snapshot;
  useLayoutEffect(() => store.mount(parent.current!), [store]);

  useLayoutEffect(() => {
    if (!error) store.dispatch({ effects: highlight.of(rangeOf(process, selected)) });
  }, [store, process, selected, error]);

  useEffect(() => {
    // The positions are those of the linted text. CodeMirror moves them along with later edits.
    if (lint.text !== store.read().text) return;
    const diagnostics = lint.problems.flatMap(({ range, severity, message }) =>
      range ? [{ ...range, severity, message }] : [],
    );
    store.dispatch(setDiagnostics(store.state, diagnostics));
  }, [store, lint]);

  useEffect(() => {
    if (!vocabulary) return;
    const source = ({ state, pos, explicit }: CompletionContext) =>
      completeAt(state.doc.toString(), pos, vocabulary, explicit);
    const completion = autocompletion({ override: [source], icons: false });
    store.dispatch({ effects: COMPLETION.reconfigure(completion) });
  }, [store, vocabulary]);

  return <section ref={parent} className={styles.yaml} aria-label="YAML" />;
}
