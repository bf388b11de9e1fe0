/** Keep typed text that a process file cannot hold, so that it outlasts its form. */

import { createContext, useContext, useState } from "react";
import type { KeyPath } from "./editors";

export interface InvalidEntry {
  text: string;
  message: string;
}

/** An entry, with the path of its step or `TRIGGER`, and the path of its field. */
export type PlacedEntry = InvalidEntry & { owner?: string; field: string };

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
