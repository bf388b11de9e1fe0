/** Compare two sets of files line by line. */

import { Chunk } from "@codemirror/merge";
import { Text } from "@codemirror/state";
import type { Files } from "../files";

const CONTEXT = 3;

function linesOf(text = ""): string[] {
  return text ? text.replace(/\n$/, "").split("\n") : [];
}

function diffFile(before: string[], after: string[]): string[] {
  const [a, b] = [Text.of([...before, ""]), Text.of([...after, ""])];
  const index = (text: Text, offset: number) =>
    text.lineAt(Math.min(offset, text.length)).number - 1;
  const chunks = Chunk.build(a, b);
  let shown = 0;
  return chunks.flatMap((chunk, at) => {
    const [fromA, toA] = [index(a, chunk.fromA), index(a, chunk.toA)];
    const [fromB, toB] = [index(b, chunk.fromB), index(b, chunk.toB)];
    const next = chunks[at + 1];
    const start = Math.max(shown, fromA - CONTEXT);
    shown = Math.min(toA + CONTEXT, next ? index(a, next.fromA) : before.length);
    const [lead, trail] = [fromA - start, shown - toA];
    return [
      `@@ -${start + 1},${shown - start} +${fromB - lead + 1},${lead + toB - fromB + trail} @@`,
      ...before.slice(start, fromA).map((line) => ` ${line}`),
      ...before.slice(fromA, toA).map((line) => `-${line}`),
      ...after.slice(fromB, toB).map((line) => `+${line}`),
      ...before.slice(toA, shown).map((line) => ` ${line}`),
    ];
  });
}

export function unifiedDiff(before: Files, after: Files): string[] {
  return Object.keys({ ...before, ...after })
    .sort()
    .flatMap((path) => {
      const hunks = diffFile(linesOf(before[path]), linesOf(after[path]));
      return hunks.length ? [`--- ${path}`, `+++ ${path}`, ...hunks] : [];
    });
}
