/** Define what can be done to a step, once for the menu, the keyboard and the list of shortcuts. */

import {
  ArrowDown,
  ArrowUp,
  ClipboardPaste,
  Copy,
  CopyPlus,
  GitFork,
  Group,
  Move,
  Plus,
  Scissors,
  Trash2,
  Ungroup,
} from "lucide-react";
import type { LucideIcon } from "lucide-react";
import type { KeyboardEvent } from "react";
import { onForget } from "@/app/forgetting";
import { SIDE_LISTS } from "@/process/stepLists";
import type { Slot, Step } from "@/process/model";
import {
  canMove,
  duplicateStep,
  movedKeyPath,
  moveStep,
  pasteSteps,
  removeStep,
  slotKeyPath,
  stepText,
  unwrapStep,
} from "@/process/stepEdits";
import type { Component } from "../forms/components";
import type { EditorStore } from "./store";
import { newPaths } from "./templates";

export type PaletteRequest =
  | { to: "insert"; slot: Slot }
  | { to: "wrap" | "move" | "replace"; step: Step }
  | { to: "change-trigger" };

export interface Editing {
  store: EditorStore;
  open: (request: PaletteRequest) => void;
}

export interface StepAction {
  label: string;
  icon: LucideIcon;
  /** A shortcut as `shortcutOf` writes it. */
  keys?: string;
  applies?: (step: Step) => boolean;
  run: (step: Step, editing: Editing) => void;
}

/** The last copied step. A menu cannot read the system's clipboard without a prompt. */
let copied = "";
onForget(() => (copied = ""));

export function beside(step: Step, offset: number): Slot {
  return { list: step.list, index: step.index + offset };
}

export function move(store: EditorStore, step: Step, slot: Slot): void {
  if (canMove(step, slot))
    store.edit((text) => moveStep(text, step, slot), movedKeyPath(step, slot));
}

export function paste(store: EditorStore, slot: Slot, yaml: string): void {
  store.edit((text) => pasteSteps(text, slot, yaml || copied), slotKeyPath(slot));
}

function copy(step: Step, { store }: Editing): void {
  copied = stepText(store.read().text, step);
  // If the browser refuses, the menu can still paste the step.
  navigator.clipboard.writeText(copied).catch(() => undefined);
}

export function remove(step: Step, { store }: Editing): void {
  const { steps, owner } = step.list;
  const neighbour = steps[step.index + 1] ? step : (steps[step.index - 1] ?? owner);
  store.edit((text) => removeStep(text, step), neighbour?.keyPath ?? ["trigger"]);
}

/** At the edge of a nested list, a step moves out of its block. */
function nextSlot(step: Step, direction: -1 | 1): Slot | undefined {
  const { steps, owner } = step.list;
  if (steps[step.index + direction]) return beside(step, direction < 0 ? -1 : 2);
  return owner && beside(owner, direction < 0 ? 0 : 1);
}

function moveAction(direction: -1 | 1): Pick<StepAction, "applies" | "run"> {
  return {
    applies: (step) => Boolean(nextSlot(step, direction)),
    run: (step, { store }) => move(store, step, nextSlot(step, direction)!),
  };
}

export const PASTE_KEYS = "Ctrl+V";

export const ACTION_GROUPS: StepAction[][] = [
  [
    {
      label: "Add a step after",
      icon: Plus,
      keys: "A",
      run: (step, { open }) => open({ to: "insert", slot: beside(step, 1) }),
    },
    {
      label: "Add a step before",
      icon: Plus,
      keys: "Shift+A",
      run: (step, { open }) => open({ to: "insert", slot: beside(step, 0) }),
    },
  ],
  [
    { label: "Move up", icon: ArrowUp, keys: "Alt+Up", ...moveAction(-1) },
    { label: "Move down", icon: ArrowDown, keys: "Alt+Down", ...moveAction(1) },
    {
      label: "Move to…",
      icon: Move,
      keys: "M",
      run: (step, { open }) => open({ to: "move", step }),
    },
    {
      label: "Wrap in…",
      icon: Group,
      keys: "W",
      run: (step, { open }) => open({ to: "wrap", step }),
    },
    {
      label: "Unwrap",
      icon: Ungroup,
      keys: "Shift+W",
      applies: ({ lists }) =>
        lists.some(({ field, steps }) => steps.length && !SIDE_LISTS.has(field)),
      run: (step, { store }) => store.edit((text) => unwrapStep(text, step), step.keyPath),
    },
  ],
  [
    {
      label: "Duplicate",
      icon: CopyPlus,
      keys: "Ctrl+D",
      run: (step, { store }) =>
        store.edit((text) => duplicateStep(text, step), slotKeyPath(beside(step, 1))),
    },
    { label: "Copy", icon: Copy, keys: "Ctrl+C", run: copy },
    {
      label: "Cut",
      icon: Scissors,
      keys: "Ctrl+X",
      run(step, editing) {
        copy(step, editing);
        remove(step, editing);
      },
    },
    {
      label: "Paste after",
      icon: ClipboardPaste,
      keys: PASTE_KEYS,
      run: (step, { store }) => paste(store, beside(step, 1), copied),
    },
    { label: "Delete", icon: Trash2, keys: "Delete", run: remove },
  ],
];

export function pathActions(step: Step, component: Component | undefined): StepAction[] {
  return (component ? newPaths(step, component) : []).map(({ label, slot }) => ({
    label,
    icon: GitFork,
    run: (_, { open }) => open({ to: "insert", slot }),
  }));
}

/** Name a key press, such as `Ctrl+D`. The Command key counts as Ctrl. */
export function shortcutOf({ key, ctrlKey, metaKey, altKey, shiftKey }: KeyboardEvent): string {
  const name =
    key.length === 1 ? key.toUpperCase() : key.replace("Arrow", "").replace("Backspace", "Delete");
  return [(ctrlKey || metaKey) && "Ctrl", altKey && "Alt", shiftKey && "Shift", name]
    .filter(Boolean)
    .join("+");
}

export function displayKeys(keys: string): string {
  return navigator.userAgent.includes("Mac") ? keys.replace("Ctrl", "⌘").replace("Alt", "⌥") : keys;
}
