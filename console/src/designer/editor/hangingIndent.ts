import type { Range } from "@codemirror/state";
import { Decoration, EditorView } from "@codemirror/view";

const COLUMNS_MAX = 24;

/** Wrap long lines, and indent their continuation so that the YAML's structure stays visible. */
export const hangingIndent = [
  EditorView.lineWrapping,
  EditorView.decorations.compute(["doc"], ({ doc }) => {
    const lines: Range<Decoration>[] = [];
    let offset = 0;
    for (const line of doc.iterLines()) {
      const columns = Math.min(COLUMNS_MAX, line.search(/[^ -]|$/) + 2);
      const style = `text-indent: -${columns}ch; padding-left: calc(${columns}ch + 6px)`;
      lines.push(Decoration.line({ attributes: { style } }).range(offset));
      offset += line.length + 1;
    }
    return Decoration.set(lines);
  }),
];
