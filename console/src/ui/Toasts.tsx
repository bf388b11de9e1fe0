import { useSyncExternalStore } from "react";
import { withControlNames } from "./controlNames";

interface Toast {
  id: number;
  message: string;
  tone: "success" | "danger";
}

const SHOWN_MS = 8_000;
let toasts: readonly Toast[] = [];
let lastId = 0;
let notify = () => {};

/** Show a short message that confirms an action. */
export function toast(message: string, tone: Toast["tone"] = "success"): void {
  const id = ++lastId;
  toasts = [...toasts.slice(-2), { id, message: withControlNames(message), tone }];
  notify();
  setTimeout(() => {
    toasts = toasts.filter((each) => each.id !== id);
    notify();
  }, SHOWN_MS);
}

function subscribe(listener: () => void) {
  notify = listener;
  return () => (notify = () => {});
}

export function Toasts() {
  const shown = useSyncExternalStore(subscribe, () => toasts);
  return (
    <div className="toasts" role="status" data-react-aria-top-layer>
      {shown.map(({ id, message, tone }) => (
        <div key={id} data-tone={tone}>
          {message}
        </div>
      ))}
    </div>
  );
}
