import { useEffect, useSyncExternalStore } from "react";
import { Link } from "wouter";
import { hubFields } from "@/api/fanout";
import { queryClient } from "@/api/queries";
import { liveHref, SITE } from "@/api/site";
import { withControlNames } from "./controlNames";
import { siteList } from "./siteNames";

export interface ToastLink {
  label: string;
  href: string;
}

interface Toast {
  id: number;
  message: string;
  tone: "success" | "warning" | "danger";
  link?: ToastLink;
}

const SHOWN_MS = 8_000;
let toasts: readonly Toast[] = [];
let lastId = 0;
let notify = () => {};

/** Show a short message that confirms an action. */
export function toast(message: string, tone: Toast["tone"] = "success", link?: ToastLink): void {
  const id = ++lastId;
  toasts = [...toasts.slice(-2), { id, message: withControlNames(message), tone, link }];
  notify();
  setTimeout(() => {
    toasts = toasts.filter((each) => each.id !== id);
    notify();
  }, SHOWN_MS);
}

/** Report an error that only means that an order waits for offline sites. Throws any other. */
export function toastWaitingOrder(error: unknown): void {
  const { waiting_sites: waiting, order_notes: notes = [], site_results = [] } = hubFields(error);
  if (!waiting) throw error;
  const applied = site_results.filter(({ outcome }) => outcome === "applied");
  const parts = [
    applied.length && `Applied at ${siteList(applied)}`,
    `The order waits for ${siteList(waiting.map((site) => ({ site })))} to reconnect`,
    ...notes,
  ];
  const link = SITE ? undefined : { label: "Show waiting orders", href: "/sites" };
  toast(`${parts.filter(Boolean).join(". ")}.`, "warning", link);
}

function subscribe(listener: () => void) {
  notify = listener;
  return () => (notify = () => {});
}

/** Warn after any change that a hub does not send to its held sites. */
function watchChanges() {
  return queryClient.getMutationCache().subscribe((event) => {
    if (event.type !== "updated" || event.action.type !== "success") return;
    for (const warning of hubFields(event.action.data).site_warnings ?? []) {
      toast(warning, "danger");
    }
  });
}

export function Toasts() {
  useEffect(watchChanges, []);
  const shown = useSyncExternalStore(subscribe, () => toasts);
  return (
    <div className="toasts" role="status" data-react-aria-top-layer>
      {shown.map(({ id, message, tone, link }) => (
        <div key={id} data-tone={tone}>
          {message} {/* Toasts are rendered outside the router that adds a site's prefix. */}
          {link && <Link href={SITE ? liveHref(SITE, link.href) : link.href}>{link.label}</Link>}
        </div>
      ))}
    </div>
  );
}
