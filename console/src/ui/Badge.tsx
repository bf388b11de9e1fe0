import type { ReactNode } from "react";
import type { Schema } from "@/api/client";

export type Tone = "neutral" | "accent" | "info" | "success" | "warning" | "danger";

export function Badge({ tone = "neutral", children }: { tone?: Tone; children: ReactNode }) {
  return (
    <span className="badge" data-tone={tone}>
      {children}
    </span>
  );
}

export const STATES: Record<Schema<"ExecutionState">, { label: string; tone: Tone }> = {
  PENDING: { label: "Pending", tone: "neutral" },
  ASSIGNED: { label: "Running", tone: "info" },
  WAITING: { label: "Waiting", tone: "accent" },
  IN_DOUBT: { label: "In doubt", tone: "warning" },
  QUARANTINED: { label: "Quarantined", tone: "warning" },
  HELD: { label: "Held", tone: "warning" },
  COMPENSATION_FAILED: { label: "Compensation failed", tone: "danger" },
  COMPLETED: { label: "Completed", tone: "success" },
  FAILED: { label: "Failed", tone: "danger" },
  CANCELLED: { label: "Cancelled", tone: "neutral" },
};

export function StateBadge({ state }: { state: Schema<"ExecutionState"> }) {
  return <Badge tone={STATES[state].tone}>{STATES[state].label}</Badge>;
}
