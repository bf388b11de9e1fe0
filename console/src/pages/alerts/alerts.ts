import type { Schema } from "@/api/client";

export type Alert = Schema<"AlertShape">;

export function alertStatus(alert: Alert): "firing" | "silenced" | "resolved" | "heartbeat" {
  // Watchdog always fires, so that an external monitor notices when notifications stop.
  if (alert.name === "Watchdog") return "heartbeat";
  if (alert.state === "resolved") return "resolved";
  return alert.silent_until_ms ? "silenced" : "firing";
}

export function describeLabels(labels: Record<string, string>): string {
  return Object.entries(labels)
    .map((pair) => pair.join(": "))
    .join(", ");
}
