/** Discard what the console holds for a user when that user, or their access, is gone. */

import type { Caller } from "@/api/permissions";
import { CALLER_KEY, queryClient } from "@/api/queries";

const DRAFT_PREFIX = "molecule.draft.";
const listeners = new Set<() => void>();

/** Return a string that changes with the user and with anything that decides what they may see. */
export function accessOf(caller: Caller | null): string {
  return JSON.stringify(
    caller && [caller.subject, caller.groups, caller.rights, caller.owner_rights],
  );
}

/** Register a function that discards data which a module keeps outside React and the query cache. */
export function onForget(listener: () => void): void {
  listeners.add(listener);
}

/** Return the key under which the browser keeps a user's unsaved changes to a draft. */
export function draftKey(subject: string, draft: string): string {
  return `${DRAFT_PREFIX}${subject}.${draft}`;
}

/** Return whether a different user is signed in by now, for example through another tab. */
export function isReplaced(subject: string): boolean {
  const caller = queryClient.getQueryData<Caller | null>(CALLER_KEY);
  return !!caller && caller.subject !== subject;
}

/** Remove the unsaved changes of all users except one. */
export function forgetDrafts(except = ""): void {
  for (const key of Object.keys(localStorage)) {
    const owner = key.slice(DRAFT_PREFIX.length, key.lastIndexOf("."));
    if (key.startsWith(DRAFT_PREFIX) && owner !== except) localStorage.removeItem(key);
  }
}

/**
 * Prepare the console for the caller that is about to replace the cached one.
 *
 * Unsaved changes outlast a session, so that its expiry does not cost their author any work.
 */
export function forgetPreviousAccess(caller: Caller | null): void {
  if (caller) forgetDrafts(caller.subject);
  const previous = queryClient.getQueryData<Caller | null>(CALLER_KEY);
  if (previous === undefined || accessOf(previous) === accessOf(caller)) return;
  queryClient.removeQueries({ predicate: ({ queryKey }) => queryKey[0] !== CALLER_KEY[0] });
  queryClient.getMutationCache().clear();
  if (previous?.subject !== caller?.subject) sessionStorage.clear();
  for (const listener of listeners) listener();
}
