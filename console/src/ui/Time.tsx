import { useSyncExternalStore } from "react";
import { formatInstant, formatRelative } from "./format";

const listeners = new Set<() => void>();
let nowMs = Date.now();
setInterval(() => {
  nowMs = Date.now();
  listeners.forEach((listener) => listener());
}, 1000);

function subscribe(listener: () => void) {
  listeners.add(listener);
  return () => listeners.delete(listener);
}

/** Return the current time in milliseconds, and render again every second. */
export function useNow(): number {
  return useSyncExternalStore(subscribe, () => nowMs);
}

/** Show an instant relative to now, or as a local date and time if it is `exact`. */
export function Time({ ms, exact }: { ms: number | null | undefined; exact?: boolean }) {
  const text = useSyncExternalStore(subscribe, () =>
    !ms ? "" : exact ? formatInstant(ms) : formatRelative(ms - nowMs),
  );
  if (!ms) return <span className="muted">–</span>;
  const instant = new Date(ms).toISOString();
  return (
    <time dateTime={instant} title={exact ? instant : formatInstant(ms)}>
      {text}
    </time>
  );
}
