/** Locate the lines and items of parsed YAML in its text. */

import { isCollection, isMap, isPair, isScalar } from "yaml";
import type { ParsedNode, YAMLMap, YAMLSeq } from "yaml";

export type Collection = YAMLMap.Parsed | YAMLSeq.Parsed;

/** An entry of a map or an item of a list. */
export interface Item {
  /** The offset of the key, the dash, or the item of a flow list. */
  start: number;
  /** The offset after the colon or the dash. */
  valueStart: number;
  /** The offset after the last character of the value, before any comment. */
  end: number;
  key?: ParsedNode;
  value: ParsedNode | null;
}

export class Source {
  constructor(readonly text: string) {}

  lineStart(offset: number): number {
    const start = offset ? this.text.lastIndexOf("\n", offset - 1) + 1 : 0;
    return start === 0 && this.text.startsWith("\ufeff") ? 1 : start;
  }

  nextLine(offset: number): number {
    return this.text.indexOf("\n", offset) + 1 || this.text.length;
  }

  column(offset: number): number {
    return offset - this.lineStart(offset);
  }

  startsLine(offset: number): boolean {
    return !this.text.slice(this.lineStart(offset), offset).trim();
  }

  /** Return the start of an item's line, or of the comment lines directly above it. */
  commentsStart(item: Item): number {
    const prefix = `${" ".repeat(this.column(item.start))}#`;
    let start = this.lineStart(item.start);
    while (start > 1 && this.text.startsWith(prefix, this.lineStart(start - 1))) {
      start = this.lineStart(start - 1);
    }
    return start;
  }

  item(collection: Collection, index: number): Item {
    const item = collection.items[index]!;
    if (isPair<ParsedNode, ParsedNode | null>(item)) {
      const [start, keyEnd] = item.key.range;
      const valueStart = item.value ? this.text.indexOf(":", keyEnd) + 1 : keyEnd;
      const end = this.end(item.value) ?? valueStart;
      return { start, valueStart, end, key: item.key, value: item.value };
    }
    const start = collection.flow ? item.range[0] : this.dash(collection, item);
    const valueStart = collection.flow ? start : start + 1;
    return { start, valueStart, end: this.end(item) ?? valueStart, value: item };
  }

  /** Return an item of a list as a block list item at column 0, with its comments. */
  itemText(list: Collection, index: number): string {
    const item = this.item(list, index);
    if (list.flow) {
      const lines = this.text.slice(item.start, item.end).replace(/\r?\n */g, "\n  ");
      return `- ${lines}\n`;
    }
    const lines = this.text.slice(this.commentsStart(item), this.nextLine(item.end));
    const indentation = new RegExp(`(^|\n) {0,${this.column(item.start)}}`, "g");
    return lines.replaceAll("\r\n", "\n").replace(indentation, "$1").replace(/\n?$/, "\n");
  }

  private dash(list: Collection, item: ParsedNode): number {
    const column = this.column(list.range[0]);
    let line = this.lineStart(item.range[0]);
    while (line > list.range[0] && !/^[ -]*-$/.test(this.text.slice(line, line + column + 1))) {
      line = this.lineStart(line - 1);
    }
    return line + column;
  }

  /** The parser's ranges include trailing comments and blank lines, which edits must leave alone. */
  private end(node: ParsedNode | null): number | undefined {
    if (!node || (isScalar(node) && node.range[0] === node.range[1])) return undefined;
    if (isCollection(node) && !node.flow) return this.item(node, node.items.length - 1).end;
    if (isMap(node) || !isScalar(node)) return node.range[1];
    return (
      node.range[0] + this.text.slice(node.range[0], node.range[1]).replace(/[ \r\n]+$/, "").length
    );
  }
}
