/** Ask before a link, Back or a reload discards unsaved input. */

import { useEffect, useState } from "react";
import { DiscardDialog } from "@/ui/Dialog";
import { navigation, USER_INPUT } from "@/ui/history";
import type { NavigateEvent } from "@/ui/history";
import { hasUnsavedInput } from "@/ui/unsaved";

let ask: ((leave: () => void) => void) | undefined;
/** Whether the user has agreed to the navigation that is under way. */
let isAgreed = false;

const mustAsk = () => !isAgreed && hasUnsavedInput();

/** Run a function that leaves the page. If that loses input, ask the user first. */
export function confirmLeaving(leave: () => void): void {
  if (ask && mustAsk()) ask(leave);
  else leave();
}

/** Load a new document without a question, because the input on the page has been saved. */
export function leaveAfterSaving(url: string): void {
  isAgreed = true;
  location.assign(url);
}

function onClick(event: MouseEvent): void {
  const link = event.target instanceof Element ? event.target.closest("a[href]") : null;
  if (!(link instanceof HTMLAnchorElement) || link.target || link.hasAttribute("download")) return;
  const opensElsewhere = event.ctrlKey || event.metaKey || event.shiftKey || event.altKey;
  const staysHere = link.href.split("#")[0] === location.href.split("#")[0];
  if (opensElsewhere || staysHere || !mustAsk()) return;
  event.preventDefault();
  event.stopPropagation();
  confirmLeaving(() => link.click());
}

/** Stop Back and Forward. A page's own navigation follows a save, so that is never stopped. */
function onNavigate(event: Event): void {
  const { navigationType, destination } = event as NavigateEvent;
  if (navigationType !== "traverse" || !event.cancelable || !mustAsk()) return;
  event.preventDefault();
  confirmLeaving(() => navigation?.traverseTo(destination.key));
}

function guard(onAsk: typeof ask): () => void {
  const stop = new AbortController();
  const options = { capture: true, signal: stop.signal };
  const forgetAgreement = () => (isAgreed = false);
  ask = onAsk;
  addEventListener("click", onClick, options);
  addEventListener("beforeunload", (event) => mustAsk() && event.preventDefault(), options);
  navigation?.addEventListener("navigate", onNavigate, options);
  navigation?.addEventListener("currententrychange", forgetAgreement, options);
  for (const name of USER_INPUT) addEventListener(name, forgetAgreement, options);
  return () => stop.abort();
}

export function LeaveGuard() {
  const [question, setQuestion] = useState<{ leave: () => void }>();
  useEffect(() => {
    const close = () => setQuestion(undefined);
    // A browser lets a second Back through, so that no page can trap its user.
    addEventListener("popstate", close);
    const stop = guard((leave) => setQuestion({ leave }));
    return () => {
      removeEventListener("popstate", close);
      stop();
    };
  }, []);
  if (!question) return null;
  return (
    <DiscardDialog
      onKeep={() => setQuestion(undefined)}
      onDiscard={() => {
        setQuestion(undefined);
        isAgreed = true;
        question.leave();
      }}
    >
      Your changes on this page have not been saved.
    </DiscardDialog>
  );
}
