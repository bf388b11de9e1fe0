import { defaultKeymap, history, historyKeymap } from "@codemirror/commands";
import { Annotation, Compartment, EditorState, Transaction } from "@codemirror/state";
import type { Extension } from "@codemirror/state";
import { EditorView, keymap, placeholder as placeholderText } from "@codemirror/view";
import { useEffect, useEffectEvent, useLayoutEffect, useRef } from "react";
import styles from "./expressions.module.css";

export interface CodeInputProps {
  value: string;
  onChange: (value: string) => void;
  /** ARIA attributes, including the label. */
  attributes: Record<string, string | boolean | undefined>;
  placeholder?: string;
  /** Whether the input is several lines high even when it is empty. */
  isBlock?: boolean;
  /** Must keep its identity between renders. */
  extension?: Extension;
}

const FROM_OUTSIDE = Annotation.define<boolean>();
const SETTINGS = new Compartment();

/** A small code editor that grows with its text. */
export function CodeInput(props: CodeInputProps) {
  const { value, placeholder = "", isBlock, extension } = props;
  const parent = useRef<HTMLDivElement>(null);
  const view = useRef<EditorView>(null);
  const onChange = useEffectEvent(props.onChange);
  const attributes = JSON.stringify(props.attributes, (_, each: unknown) =>
    each === true ? "true" : each,
  );

  useLayoutEffect(() => {
    const nonce = document.querySelector<HTMLElement>('meta[property="csp-nonce"]')?.nonce ?? "";
    const editor = new EditorView({
      parent: parent.current!,
      extensions: [
        EditorView.cspNonce.of(nonce),
        EditorView.lineWrapping,
        EditorView.contentAttributes.of({ tabindex: "0" }),
        history(),
        // A disabled fieldset does not disable editable content by itself.
        EditorState.changeFilter.of(
          (change) =>
            !!change.annotation(FROM_OUTSIDE) || !parent.current?.closest("fieldset:disabled"),
        ),
        keymap.of([...defaultKeymap.filter(({ key }) => key !== "Escape"), ...historyKeymap]),
        SETTINGS.of([]),
        EditorView.updateListener.of(({ docChanged, transactions, state }) => {
          const isTyped = !transactions.some((each) => each.annotation(FROM_OUTSIDE));
          if (docChanged && isTyped) onChange(state.doc.toString());
        }),
      ],
    });
    view.current = editor;
    return () => editor.destroy();
  }, []);

  useEffect(() => {
    const effects = SETTINGS.reconfigure([
      EditorView.contentAttributes.of(JSON.parse(attributes) as Record<string, string>),
      placeholder ? placeholderText(placeholder) : [],
      extension ?? [],
    ]);
    view.current!.dispatch({ effects });
  }, [attributes, placeholder, extension]);

  useLayoutEffect(() => {
    const { doc } = view.current!.state;
    if (doc.toString() === value) return;
    view.current!.dispatch({
      changes: { from: 0, to: doc.length, insert: value },
      annotations: [FROM_OUTSIDE.of(true), Transaction.addToHistory.of(false)],
    });
  }, [value]);

  return (
    <div
      ref={parent}
      className={styles.code}
      data-block={isBlock || undefined}
      // A key that the editor handled, such as Escape in its completions, must not close a dialog.
      onKeyDown={(event) => event.defaultPrevented && event.stopPropagation()}
    />
  );
}
