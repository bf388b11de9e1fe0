/** Keep the form's entries in the browser until they are deployed. They contain no secret. */

import { useState } from "react";
import { draftKey } from "@/app/forgetting";
import { useCaller } from "@/app/session";
import type { Connection } from "@/pages/design/draft/connections";
import { useUnsaved } from "@/ui";
import type { Edits } from "./pairs";

export interface Choices {
  shop?: string;
  erp?: string;
  firstDay?: string;
  values?: Record<string, string>;
  /** The connections that the user has signed in with, by application. */
  connections?: Record<string, Connection>;
  /** By shop, ERP and table, so that trying another application loses nothing. */
  tables?: Record<string, Edits>;
}

export function useChoices(environment: string) {
  const key = draftKey(useCaller().subject, `order-to-cash ${environment.replaceAll(".", " ")}`);
  const [choices, setChoices] = useState<Choices>(() =>
    JSON.parse(localStorage.getItem(key) ?? "{}"),
  );
  const [isStored, setStored] = useState(true);
  useUnsaved(!isStored || undefined);
  function choose(change: Choices) {
    const next = { ...choices, ...change };
    setChoices(next);
    try {
      localStorage.setItem(key, JSON.stringify(next));
      setStored(true);
    } catch {
      setStored(false); // The browser's storage is full.
    }
  }
  return { choices, choose, forget: () => localStorage.removeItem(key) };
}
