/** Keep the user's position in a page for each history entry, so that Back returns to it. */

import { useEffect, useLayoutEffect, useRef, useState } from "react";
import type { RefObject } from "react";

export interface NavigateEvent extends Event {
  navigationType: "push" | "replace" | "reload" | "traverse";
  destination: { key: string };
}

/** The part of the Navigation API that the console uses. TypeScript 5 does not declare it. */
interface Navigation extends EventTarget {
  currentEntry: { key: string; index: number } | null;
  entries(): { url: string | null }[];
  traverseTo(key: string): unknown;
}

export const navigation = (globalThis as { navigation?: Navigation }).navigation;

/** The events that show that the user has taken over. */
export const USER_INPUT = ["pointerdown", "keydown", "wheel"];

const POSITIONS_MAX = 1000;
const RESTORE_WITHIN_MS = 5000;
const positions = new Map<string, number>();

function keyOf(name: string): string {
  return `${navigation?.currentEntry?.key} ${location.pathname} ${name}`;
}

function remember(name: string, value: number): void {
  positions.delete(keyOf(name));
  positions.set(keyOf(name), value);
  if (positions.size > POSITIONS_MAX) positions.delete(positions.keys().next().value!);
}

/** Hold a number, such as how many rows are shown, that Back and Forward restore. */
export function usePosition(name: string, initial: number) {
  const [value, setValue] = useState(() => positions.get(keyOf(name)) ?? initial);
  useEffect(() => remember(name, value), [name, value]);
  return [value, setValue] as const;
}

/** Focus a new page and show its top. After Back or Forward, scroll to where the user was. */
export function usePageScroll(main: RefObject<HTMLElement | null>, path: string): void {
  useEffect(() => {
    const save = () => remember("scroll", main.current?.scrollTop ?? 0);
    navigation?.addEventListener("navigate", save);
    return () => navigation?.removeEventListener("navigate", save);
  }, [main]);

  const shown = useRef(path);
  useLayoutEffect(() => {
    const element = main.current;
    if (!element || shown.current === path) return;
    shown.current = path;
    element.focus();
    const top = positions.get(keyOf("scroll")) ?? 0;
    const until = performance.now() + RESTORE_WITHIN_MS;
    const stop = new AbortController();
    // The page may have to load its rows before it is long enough.
    const scroll = () => {
      if (stop.signal.aborted) return;
      element.scrollTo(0, top);
      if (element.scrollTop < top - 1 && performance.now() < until) requestAnimationFrame(scroll);
    };
    for (const name of USER_INPUT) {
      addEventListener(name, () => stop.abort(), { passive: true, signal: stop.signal });
    }
    scroll();
    return () => stop.abort();
  }, [main, path]);
}

/** Return whether Back leads to the page that a link names, with whatever filters it had. */
export function isPreviousPage(link: HTMLAnchorElement): boolean {
  const url = navigation?.entries()[(navigation.currentEntry?.index ?? 0) - 1]?.url;
  return !!url && !link.search && new URL(url).pathname === link.pathname;
}
