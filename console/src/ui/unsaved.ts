/** Know whether closing a dialog or leaving the page would lose the user's input. */

import { createContext, useContext, useEffect } from "react";

const CHOICES = ["search", "radio", "file"];

/** Return the content of a field, or undefined for a control that takes one click to set again. */
function contentOf(target: EventTarget | null): string | undefined {
  if (target instanceof HTMLInputElement) {
    if (CHOICES.includes(target.type)) return undefined;
    return target.type === "checkbox" ? String(target.checked) : target.value;
  }
  if (target instanceof HTMLTextAreaElement || target instanceof HTMLSelectElement) {
    return target.value;
  }
  if (target instanceof HTMLElement && target.isContentEditable) return target.textContent;
  return undefined;
}

/** The input of one dialog, or of the page below the dialogs. */
export class InputScope {
  /** What components report about their own state. Any report replaces the check of the fields. */
  readonly reports = new Set<{ isUnsaved: boolean }>();
  /** Each field's content before its first edit, or null if that is unknown. */
  private readonly originals = new Map<Element, string | null>();

  get isUnsaved(): boolean {
    if (this.reports.size) return [...this.reports].some(({ isUnsaved }) => isUnsaved);
    return [...this.originals].some(
      ([field, original]) => field.isConnected && contentOf(field) !== original,
    );
  }

  /** Watch the fields in a dialog. Returns the function that stops this. */
  watch(dialog: HTMLElement | null): () => void {
    const note = ({ type, target }: Event) => {
      const [field, content] = [target as Element, contentOf(target)];
      if (content === undefined || this.originals.has(field)) return;
      this.originals.set(field, type === "input" ? null : content);
    };
    const stop = new AbortController();
    for (const name of ["pointerdown", "keydown", "paste", "beforeinput", "input"]) {
      dialog?.addEventListener(name, note, { capture: true, signal: stop.signal });
    }
    scopes.add(this);
    return () => {
      stop.abort();
      scopes.delete(this);
    };
  }
}

const page = new InputScope();
const scopes = new Set([page]);

export const InputScopeContext = createContext(page);

export function hasUnsavedInput(): boolean {
  return [...scopes].some(({ isUnsaved }) => isUnsaved);
}

/**
 * Report whether a component holds unsaved input, so that the user is asked before it is lost.
 *
 * A dialog checks its visible fields by itself, which `undefined` leaves to it.
 */
export function useUnsaved(isUnsaved: boolean | undefined): void {
  const scope = useContext(InputScopeContext);
  useEffect(() => {
    if (isUnsaved === undefined) return;
    const report = { isUnsaved };
    scope.reports.add(report);
    return () => void scope.reports.delete(report);
  }, [scope, isUnsaved]);
}
