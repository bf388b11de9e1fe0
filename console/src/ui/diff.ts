/** Parse a unified diff of one or more files. */

export interface DiffLine {
  kind: "added" | "removed" | "context" | "gap";
  text: string;
  before?: number;
  after?: number;
}

export interface DiffFile {
  name: string;
  lines: DiffLine[];
}

const HUNK = /^@@ -(\d+)(?:,(\d+))? \+(\d+)(?:,(\d+))? @@/;

function fileName(header: string): string {
  return header.slice(4).replace(/^(before|after)\//, "");
}

export function parseDiff(diff: string): DiffFile[] {
  const files: DiffFile[] = [];
  let [before, after, beforeEnd, afterEnd] = [0, 0, 0, 0];
  const add = (line: DiffLine) => {
    if (!files.length) files.push({ name: "", lines: [] });
    files.at(-1)?.lines.push(line);
  };
  for (const line of diff.replace(/\n$/, "").split("\n")) {
    // Within a hunk, a line such as "--- x" is a removed "-- x", not a file header.
    const isInHunk = before < beforeEnd || after < afterEnd;
    const text = line.slice(1);
    const hunk = HUNK.exec(line);
    const file = files.at(-1);
    if (hunk) {
      [before, after] = [Number(hunk[1]), Number(hunk[3])];
      [beforeEnd, afterEnd] = [before + Number(hunk[2] ?? 1), after + Number(hunk[4] ?? 1)];
      if (file?.lines.length) add({ kind: "gap", text: "" });
    } else if (line.startsWith("\\")) continue;
    else if (isInHunk && line.startsWith("+")) add({ kind: "added", text, after: after++ });
    else if (isInHunk && line.startsWith("-")) add({ kind: "removed", text, before: before++ });
    else if (isInHunk) add({ kind: "context", text, before: before++, after: after++ });
    else if (line.startsWith("--- ")) files.push({ name: fileName(line), lines: [] });
    else if (line.startsWith("+++ ") && file) {
      if (line !== "+++ /dev/null") file.name = fileName(line);
    } else if (line) add({ kind: "gap", text: line });
  }
  return files;
}
