/**
 * Change a YAML file to hold new data, by splicing only the parts that differ.
 *
 * Parsing and printing the whole file would reformat it, so the old and the new data are compared
 * along the syntax tree instead.
 */

import { isMap, isScalar, isSeq } from "yaml";
import { isFields, keyOf, parseYaml } from "./document";
import type { Fields } from "./document";
import {
  flowSourceOf,
  indent,
  printEntry,
  printFlowEntry,
  printFlowItem,
  printInline,
  printItem,
  printKey,
  printValue,
  sourceOf,
} from "./print";
import type { Quote } from "./print";
import { Source } from "./source";
import type { Collection, Item } from "./source";

/** An edit that was not made. The message is for the user. */
export class EditError extends Error {}

const QUOTES: Record<string, Quote> = { QUOTE_SINGLE: "'", QUOTE_DOUBLE: '"' };

export interface SpliceOptions {
  /** Whether a removed list item takes the comment lines above it along. */
  removesComments?: boolean;
}

function same(one: unknown, other: unknown): boolean {
  return one === other || JSON.stringify(one) === JSON.stringify(other);
}

class Splicer {
  private readonly changes: { from: number; to: number; insert: string }[] = [];

  constructor(
    private readonly source: Source,
    private readonly options: SpliceOptions,
  ) {}

  result(newline: string): string {
    const { text } = this.source;
    let [result, offset] = ["", 0];
    for (const { from, to, insert } of this.changes.sort((a, b) => a.from - b.from)) {
      result += text.slice(offset, from) + insert.replaceAll("\n", newline);
      offset = Math.max(offset, to);
    }
    return result + text.slice(offset);
  }

  private change(from: number, to: number, insert = ""): void {
    this.changes.push({ from, to, insert });
  }

  private update(item: Item, before: unknown, after: unknown, inFlow: boolean): void {
    if (same(before, after)) return;
    const node = item.value;
    const hasItems = (value: unknown) => Object.keys(value as object).length > 0;
    if (isMap(node) && isFields(after) && hasItems(before) && hasItems(after)) {
      this.updateMap(node, before as Fields, after);
    } else if (isSeq(node) && Array.isArray(after) && hasItems(before) && hasItems(after)) {
      // Brackets cannot hold the comments and line breaks of a step in block style.
      const needsBlock = after.some((each) => sourceOf(each) && !flowSourceOf(each));
      if (node.flow && !inFlow && needsBlock) this.unfold(item, node, before as unknown[], after);
      else this.updateList(node, before as unknown[], after);
    } else this.replace(item, after, inFlow);
  }

  updateMap(map: Collection, before: Fields, after: Fields): void {
    const oldKeys = isMap(map) ? map.items.map(keyOf) : [];
    const entries = Object.entries(after);
    const print = map.flow ? printFlowEntry : printEntry;
    let index = 0;
    let added: [string, unknown][] = [];
    // Between two kept entries, a new key takes the place of a removed one, which renames it.
    const fillGap = (end: number) => {
      for (; index < end && added.length; index++) {
        const [key, value] = added.shift()!;
        const item = this.source.item(map, index);
        this.change(item.start, item.key!.range[1], printKey(key));
        this.update(item, before[oldKeys[index]!], value, Boolean(map.flow));
      }
      this.spliceItems(map, index, end, added.map(print));
      [index, added] = [end + 1, []];
    };
    for (const [key, value] of entries) {
      const position = oldKeys.indexOf(key, index);
      if (position < 0) added.push([key, value]);
      else {
        fillGap(position);
        if (before[key] === value) continue;
        this.update(this.source.item(map, position), before[key], value, Boolean(map.flow));
      }
    }
    fillGap(oldKeys.length);
  }

  private updateList(list: Collection, before: unknown[], after: unknown[]): void {
    const shared = Math.min(before.length, after.length);
    let [start, tail] = [0, 0];
    while (start < shared && same(before[start], after[start])) start++;
    while (start + tail < shared && same(before.at(-1 - tail), after.at(-1 - tail))) tail++;
    for (; start + tail < shared && !sourceOf(after[start]); start++) {
      this.update(this.source.item(list, start), before[start], after[start], Boolean(list.flow));
    }
    const added = after.slice(start, after.length - tail);
    this.spliceItems(
      list,
      start,
      before.length - tail,
      added.map(list.flow ? printFlowItem : printItem),
    );
  }

  /** Rewrite a flow list as a block list, keeping the text of its items. */
  private unfold(item: Item, list: Collection, before: unknown[], after: unknown[]): void {
    const lines = after.map((each) => {
      const index = sourceOf(each) ? -1 : before.findIndex((old) => same(old, each));
      return index < 0 ? printItem(each) : this.source.itemText(list, index);
    });
    this.replaceInBlock(item, "", lines.join(""));
  }

  private replace(item: Item, value: unknown, inFlow: boolean): void {
    const node = item.value;
    const quote = isScalar(node) ? QUOTES[node.type ?? ""] : undefined;
    const isEmpty = item.end === item.valueStart;
    if (inFlow) {
      const separator = isEmpty ? (node ? " " : ": ") : "";
      const from = isEmpty ? item.end : node!.range[0];
      this.change(from, item.end, separator + printInline(value, true, quote));
    } else {
      const { head, body } = printValue(value, quote);
      this.replaceInBlock(item, head, body);
    }
  }

  private replaceInBlock(item: Item, head: string, body: string): void {
    const { source } = this;
    const [secondLine, afterEnd] = [source.nextLine(item.valueStart), source.nextLine(item.end)];
    const lines = indent(body, source.column(item.start) + 2);
    const valueOffset = item.value?.range[0] ?? item.valueStart;
    if (secondLine === afterEnd) {
      const keepsSpacing = head && item.end > item.valueStart;
      this.change(keepsSpacing ? valueOffset - 1 : item.valueStart, item.end, head);
      this.change(afterEnd, afterEnd, lines);
    } else if (valueOffset >= secondLine) {
      this.change(item.valueStart, item.valueStart, head);
      this.change(secondLine, afterEnd, lines);
    } else this.change(item.valueStart, afterEnd, `${head}\n${lines}`);
  }

  /** Replace the items from `start` up to `end` with printed ones. At least one item remains. */
  private spliceItems(collection: Collection, start: number, end: number, added: string[]): void {
    if (start === end && !added.length) return;
    if (collection.flow) this.spliceFlowItems(collection, start, end, added);
    else this.spliceBlockItems(collection, start, end, added.join(""));
  }

  private spliceFlowItems(collection: Collection, start: number, end: number, added: string[]) {
    const at = (index: number) => this.source.item(collection, index);
    const count = collection.items.length;
    const model = at(Math.min(start, count - 1)).start;
    const separator = this.source.startsLine(model)
      ? `,\n${" ".repeat(this.source.column(model))}`
      : ", ";
    if (end < count) {
      this.change(model, at(end).start, added.map((each) => each + separator).join(""));
    } else if (start > 0) {
      const insert = added.map((each) => separator + each).join("");
      this.change(at(start - 1).end, at(count - 1).end, insert);
    } else this.change(model, at(count - 1).end, added.join(separator));
  }

  private spliceBlockItems(collection: Collection, start: number, end: number, added: string) {
    const { source } = this;
    const at = (index: number) => source.item(collection, index);
    const first = at(0);
    const column = source.column(first.start);
    const lines = indent(added, column);
    if (start === 0 && !source.startsLine(first.start)) {
      // The first item shares its line with a dash, which must stay.
      const isLast = end === collection.items.length;
      const insert = (lines + (isLast ? "" : " ".repeat(column))).slice(column);
      this.change(first.start, isLast ? source.nextLine(at(end - 1).end) : at(end).start, insert);
      return;
    }
    let offset = isSeq(collection) ? source.commentsStart(first) : source.lineStart(first.start);
    if (start > 0) offset = source.nextLine(at(start - 1).end);
    if (start < end) offset = this.removalStart(at(start));
    this.change(offset, offset, lines);
    for (let index = start; index < end; index++) {
      this.change(this.removalStart(at(index)), source.nextLine(at(index).end));
    }
  }

  private removalStart(item: Item): number {
    const takesComments = this.options.removesComments && !item.key;
    return takesComments ? this.source.commentsStart(item) : this.source.lineStart(item.start);
  }
}

/** Return a file's data for editing. Throws `EditError` if the file is not a YAML map. */
export function editableData(text: string): Fields {
  const { data, error } = parseYaml(text);
  if (error) throw new EditError(`Fix the YAML error on line ${error.line} first.`);
  if (data !== null && !isFields(data)) throw new EditError("The file must be a YAML map.");
  return data ?? {};
}

/**
 * Return the text changed to hold `data`.
 *
 * Invariant: the result reads back as `data`. Otherwise this function throws `EditError`.
 */
export function splice(text: string, data: Fields, options: SpliceOptions = {}): string {
  const before = editableData(text);
  const { root } = parseYaml(text);
  const newline = text.match(/\r?\n/)?.[0] ?? "\n";
  const padding = /^\ufeff?$|\n$/.test(text) ? "" : newline;
  const candidates: string[] = [];
  if (isMap(root) && root.items.length) {
    const splicer = new Splicer(new Source(text + padding), options);
    splicer.updateMap(root, before, data);
    const result = splicer.result(newline);
    candidates.push(padding ? result.replace(/\r?\n$/, "") : result, result);
  } else {
    const lines = Object.entries(data).map(printEntry).join("");
    candidates.push((isMap(root) ? "" : text + padding) + lines.replaceAll("\n", newline));
  }
  const result = candidates.find((candidate) => same(parseYaml(candidate).data, data));
  if (result !== undefined) return result;
  throw new EditError("This change does not fit the layout of the file. Make it in the YAML.");
}
