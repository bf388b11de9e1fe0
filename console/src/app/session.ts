import { createContext, useContext } from "react";
import { ApiError, request, setCsrfToken } from "@/api/client";
import { setProxiedNode } from "@/api/listeners";
import { allows, optIns } from "@/api/permissions";
import type { Caller, Need } from "@/api/permissions";
import { forgetPreviousAccess } from "./forgetting";

export const CallerContext = createContext<Caller | null>(null);

/** The kinds of data that a site shares about the object that is shown. See `SiteSharing`. */
export const SharedContext = createContext<string[] | undefined>(undefined);

/** Return the signed-in user, or null if there is none. */
export async function loadCaller(): Promise<Caller | null> {
  const caller = await requestCaller();
  forgetPreviousAccess(caller);
  return caller;
}

async function requestCaller(): Promise<Caller | null> {
  try {
    // The browser would log the 401 that `whoami` returns without a session.
    const { signed_in: isSignedIn, node } = await request("get", "/auth/methods");
    if (!isSignedIn) return null;
    setProxiedNode(node);
    const caller = await request("get", "/auth/whoami");
    setCsrfToken(caller.csrf_token ?? "");
    return caller;
  } catch (error) {
    if (error instanceof ApiError && error.status === 401) return null;
    throw error;
  }
}

const INPUT_EVENTS = ["pointerdown", "keydown", "wheel"];
const ACTIVITY_EVERY_MS = 10_000;

/** Keep the session alive while the user gives input. Returns the function that stops this. */
export function reportActivity(): () => void {
  let reportedAt = 0;
  function report() {
    if (Math.abs(Date.now() - reportedAt) < ACTIVITY_EVERY_MS) return;
    reportedAt = Date.now();
    // The event stream notices an outage or an ended session.
    request("get", "/auth/whoami", { isActivity: true }).catch(() => {});
  }
  const stop = new AbortController();
  const options = { capture: true, passive: true, signal: stop.signal };
  for (const name of INPUT_EVENTS) addEventListener(name, report, options);
  return () => stop.abort();
}

export function useCaller(): Caller {
  const caller = useContext(CallerContext);
  if (!caller) throw new Error("useCaller needs a signed-in user");
  return caller;
}

/** Return a function that tells whether the site being viewed, if any, shares a kind of data. */
export function useShares(): (kind: "business_keys" | "error_messages" | "payloads") => boolean {
  const { site } = useCaller();
  const shared = useContext(SharedContext) ?? (site?.policy && optIns(site.policy, "share"));
  return (kind) => shared?.includes(kind) ?? !site;
}

/** Return a function that tells whether the signed-in user has a permission. */
export function useCan(): (need: Need) => boolean {
  const caller = useCaller();
  return (need) => allows(caller, need);
}
