/**
 * Hold the text, the selection and the undo history that the canvas, the YAML and the forms share.
 *
 * Every edit is a CodeMirror transaction, even while the YAML is hidden, so there is one undo stack.
 */

import { history, isolateHistory, redo, redoDepth, undo, undoDepth } from "@codemirror/commands";
import { EditorState } from "@codemirror/state";
import type { Transaction, TransactionSpec } from "@codemirror/state";
import { EditorView } from "@codemirror/view";
import type { KeyPath, YamlError } from "@/process/document";
import { EditError, setValue } from "@/process/edit";
import { parseProcess, pathAtOffset, rangeOf, stepAtKeyPath, TRIGGER } from "@/process/model";
import type { Process } from "@/process/model";
import { toast } from "@/ui";

export interface Snapshot {
  /** The text without a byte order mark, and with `\n` in place of `\r\n`. */
  text: string;
  /** The last process that was valid YAML. */
  process: Process;
  error?: YamlError;
  selected?: string;
  /** Changes when another step is selected, but not when the selected one is renamed or moved. */
  selectionKey: number;
  canUndo: boolean;
  canRedo: boolean;
}

const BOM = "\ufeff";

/** Split a file into the text to edit and a function that restores its BOM and line endings. */
function decode(file: string): [string, (text: string) => string] {
  const bom = file.startsWith(BOM) ? BOM : "";
  const text = file.slice(bom.length);
  // A file with mixed line endings keeps its carriage returns as characters.
  if (!text.includes("\r\n") || /(?<!\r)\n/.test(text)) return [text, (each) => bom + each];
  return [text.replaceAll("\r\n", "\n"), (each) => bom + each.replaceAll("\n", "\r\n")];
}

/** Return the one change that turns a text into another, without their common start and end. */
function difference(before: string, after: string) {
  const shared = Math.min(before.length, after.length);
  let [from, tail] = [0, 0];
  while (from < shared && before[from] === after[from]) from++;
  while (from + tail < shared && before.at(-1 - tail) === after.at(-1 - tail)) tail++;
  return { from, to: before.length - tail, insert: after.slice(from, after.length - tail) };
}

export class EditorStore {
  state: EditorState;
  private view?: EditorView;
  private snapshot: Snapshot;
  private encode: (text: string) => string;
  /** Files that were reported but that the owner has not yet passed back. */
  private reported: string[] = [];
  /** The field that a form is changing, with the text before the first change and after the last. */
  private typing?: { field: string; before: string; after: string };
  private readonly listeners = new Set<() => void>();
  private owner?: { onChange: (file: string) => void; onSelect?: (path?: string) => void };

  constructor(file: string, selected?: string) {
    const [text, encode] = decode(file);
    const process = parseProcess(text);
    this.encode = encode;
    this.state = EditorState.create({
      doc: text,
      selection: { anchor: rangeOf(process, selected)?.[0] ?? 0 },
      extensions: [EditorState.lineSeparator.of("\n"), history({ joinToEvent: () => true })],
    });
    const { error } = process;
    this.snapshot = {
      text,
      process,
      error,
      selected,
      selectionKey: 0,
      canUndo: false,
      canRedo: false,
    };
  }

  readonly read = (): Snapshot => this.snapshot;

  readonly subscribe = (listener: () => void): (() => void) => {
    this.listeners.add(listener);
    return () => this.listeners.delete(listener);
  };

  connect(owner: EditorStore["owner"]): void {
    this.owner = owner;
  }

  /** Show the text in an element. Returns a function that removes it again. */
  mount(parent: HTMLElement): () => void {
    const view = new EditorView({
      state: this.state,
      parent,
      scrollTo: EditorView.scrollIntoView(this.state.selection.main.head, { y: "center" }),
      dispatchTransactions: (transactions) => this.apply(transactions),
    });
    this.view = view;
    return () => {
      this.view = undefined;
      view.destroy();
    };
  }

  dispatch(spec: TransactionSpec): void {
    this.apply([this.state.update(spec)]);
  }

  /** Take a file from the owner. A change that did not come from here can be undone. */
  receive(file: string): void {
    const index = this.reported.indexOf(file);
    this.reported = index < 0 ? [] : this.reported.slice(index + 1);
    if (index >= 0) return;
    const [text, encode] = decode(file);
    this.encode = encode;
    if (text === this.snapshot.text) return;
    const changes = difference(this.snapshot.text, text);
    const transaction = this.state.update({ changes, annotations: isolateHistory.of("full") });
    this.apply([transaction], { selected: this.snapshot.selected, isSilent: true });
  }

  readonly select = (selected: string | undefined): void => {
    if (selected === this.snapshot.selected) return;
    const cursor = this.snapshot.error ? {} : this.cursorAt(this.snapshot.process, selected);
    this.apply([this.state.update(cursor)], { selected });
  };

  /** Put the cursor at an offset, which also selects the step there. */
  reveal(offset: number): void {
    const anchor = Math.min(offset, this.state.doc.length);
    this.dispatch({
      selection: { anchor },
      effects: EditorView.scrollIntoView(anchor, { y: "center" }),
    });
    this.view?.focus();
  }

  /** Make an edit that is undone as one, and select the step at a key path of the result. */
  edit(change: (text: string) => string, select: KeyPath): void {
    const text = this.attempt(change);
    if (text === undefined) return;
    const process = parseProcess(text);
    const selected = select[0] === "trigger" ? TRIGGER : stepAtKeyPath(process, select)?.path;
    const transaction = this.state.update({
      changes: difference(this.snapshot.text, text),
      annotations: isolateHistory.of("full"),
      ...this.cursorAt(process, selected),
    });
    this.apply([transaction], { selected });
  }

  /** Set a field from a form. Changes in quick succession are undone together, as typing is. */
  setField(keyPath: KeyPath, value: unknown): void {
    const [field, current] = [JSON.stringify(keyPath), this.snapshot.text];
    // Each keystroke applies to the original text. Otherwise a field that is empty for a moment
    // would lose its place and comment, and one that needs quotes for a moment would keep them.
    const removesItem = value === undefined && typeof keyPath.at(-1) === "number";
    const isSameField =
      !removesItem && this.typing?.field === field && this.typing.after === current;
    const before = isSameField ? this.typing!.before : current;
    const text = this.attempt(() => setValue(before, keyPath, value));
    if (text === undefined) return;
    this.typing = removesItem ? undefined : { field, before, after: text };
    // A changed ID changes the path, so the selection follows the step's position.
    const { process, selected: previous } = this.snapshot;
    const step = process.byPath.get(previous ?? "");
    const selected = step ? stepAtKeyPath(parseProcess(text), step.keyPath)?.path : previous;
    this.apply([this.state.update({ changes: difference(this.snapshot.text, text) })], {
      selected,
    });
  }

  readonly undo = (): void =>
    void undo({ state: this.state, dispatch: (each) => this.apply([each]) });

  readonly redo = (): void =>
    void redo({ state: this.state, dispatch: (each) => this.apply([each]) });

  private attempt(change: (text: string) => string): string | undefined {
    if (this.state.readOnly) return undefined;
    try {
      const text = change(this.snapshot.text);
      return text === this.snapshot.text ? undefined : text;
    } catch (error) {
      if (!(error instanceof EditError)) throw error;
      toast(error.message, "danger");
      return undefined;
    }
  }

  private cursorAt(process: Process, selected: string | undefined): TransactionSpec {
    const anchor = rangeOf(process, selected)?.[0];
    if (anchor === undefined) return { selection: { anchor: 0 } };
    return { selection: { anchor }, effects: EditorView.scrollIntoView(anchor, { yMargin: 160 }) };
  }

  /** Without a `choice`, the selected step follows the cursor. */
  private apply(
    transactions: readonly Transaction[],
    choice?: { selected: string | undefined; isSilent?: boolean },
  ): void {
    const before = this.snapshot;
    const state = transactions.at(-1)!.state;
    this.state = state;
    this.view?.update(transactions);
    const isChanged = transactions.some(({ docChanged }) => docChanged);
    const text = isChanged ? state.doc.toString() : before.text;
    const parsed = isChanged ? parseProcess(text) : undefined;
    const error = parsed ? parsed.error : before.error;
    const process = parsed && !error ? parsed : before.process;
    let { selected } = choice ?? before;
    if (!choice && !error && (isChanged || transactions.some(({ selection }) => selection))) {
      const { head } = state.selection.main;
      const line = state.doc.lineAt(head);
      // A cursor in the indentation or on the dash belongs to the step on that line.
      const offset = Math.max(head, line.from + line.text.search(/[^ -]|$/));
      if (line.text.trim()) selected = pathAtOffset(process, offset);
    }
    if (!isChanged && selected === before.selected) return;
    const [canUndo, canRedo] = [undoDepth(state) > 0, redoDepth(state) > 0];
    const position = process.byPath.get(selected ?? "")?.keyPath.join();
    const isRenamed =
      position && position === before.process.byPath.get(before.selected ?? "")?.keyPath.join();
    const selectionKey = before.selectionKey + Number(selected !== before.selected && !isRenamed);
    this.snapshot = { text, process, error, selected, selectionKey, canUndo, canRedo };
    for (const listener of this.listeners) listener();
    if (isChanged && !choice?.isSilent) {
      const file = this.encode(text);
      this.reported.push(file);
      this.owner?.onChange(file);
    }
    if (selected !== before.selected) this.owner?.onSelect?.(selected);
  }
}
