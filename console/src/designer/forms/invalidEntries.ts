/** Keep typed text that a process file cannot hold, so that it outlasts its form. */

import { createContext, useContext, useMemo, useState } from "react";
import { TRIGGER } from "@/process/model";
import type { Process } from "@/process/model";
import type { KeyPath } from "./editors";

export interface InvalidEntry {
  text: string;
  message: string;
}

/** An entry, with the path of its step or `TRIGGER`, and the path of its field. */
export type PlacedEntry = InvalidEntry & { owner?: string; field: string };

/** An entry, with the path of its process file. */
export type DraftEntry = PlacedEntry & { file: string };

/** The entries of a whole draft, which cannot be deployed while it has any. */
export const DraftEntriesContext = createContext<
  readonly [readonly DraftEntry[], (all: readonly DraftEntry[]) => void]
>([[], () => undefined]);

export function hasOwner({ owner }: PlacedEntry, process: Process): boolean {
  return !owner || owner === TRIGGER || process.byPath.has(owner);
}

/** Return the entries of one process file, and the function that replaces them. */
export function useFileEntries(file: string) {
  const [all, setAll] = useContext(DraftEntriesContext);
  const own = useMemo(() => all.filter((each) => each.file === file), [all, file]);
  const set = (next: readonly PlacedEntry[]) =>
    setAll([
      ...all.filter((each) => each.file !== file),
      ...next.map((each) => ({ ...each, file })),
    ]);
  return [own, set] as const;
}

interface Entries {
  owner?: string;
  all: readonly PlacedEntry[];
  set: (all: readonly PlacedEntry[]) => void;
}

export const InvalidEntriesContext = createContext<Entries | undefined>(undefined);

/** Return a field's invalid entry, and the function that replaces or removes it. */
export function useInvalidEntry(path: KeyPath) {
  const [own, setOwn] = useState<readonly PlacedEntry[]>([]);
  const { owner, all, set } = useContext(InvalidEntriesContext) ?? { all: own, set: setOwn };
  const field = path.join(".");
  const entry = all.find((each) => each.owner === owner && each.field === field);
  function replace(next?: InvalidEntry) {
    const others = all.filter((each) => each !== entry);
    if (entry || next) set(next ? [...others, { ...next, owner, field }] : others);
  }
  return [entry, replace] as const;
}
