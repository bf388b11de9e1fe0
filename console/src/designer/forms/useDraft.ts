import { useState } from "react";

/**
 * Hold the text that a user is typing for a value that is owned elsewhere.
 *
 * `stored` is the value as text. `edit` takes the typed text and what `stored` will become. The
 * typed text is replaced only by a change that did not come from here, such as an undo.
 */
export function useDraft(stored: string): [string, (text: string, echo?: string) => void] {
  const [draft, setDraft] = useState({ text: stored, seen: stored, expected: [] as string[] });
  if (draft.seen !== stored) {
    const at = draft.expected.lastIndexOf(stored);
    const expected = at < 0 ? [] : draft.expected.slice(at + 1);
    setDraft({ text: at < 0 ? stored : draft.text, seen: stored, expected });
  }
  const edit = (text: string, echo = text) =>
    setDraft(({ seen, expected }) => ({
      text,
      seen,
      expected: echo === seen && !expected.length ? [] : [...expected, echo],
    }));
  return [draft.text, edit];
}
