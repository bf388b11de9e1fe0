/** Describe a deployed process in a few words. */

import type { Schema } from "@/api/client";
import { useAll } from "@/api/paging";
import { useCan } from "@/app/session";
import { isPartlyPaused } from "@/pages/sites/places";
import { describeSchedule, describeState } from "@/pages/triggers/triggers";
import { Badge } from "@/ui";

export type Deployment = Schema<"DeploymentShape">;

export const SOURCES = { files: "Files", console: "Console" };

export function ProcessState({ deployment }: { deployment: Deployment }) {
  const { paused, pause_mode: mode, trigger_state: state } = deployment;
  if (deployment.trigger_held) return <Badge tone="warning">On hold</Badge>;
  if (paused) {
    const label = mode === "freeze" ? "Frozen" : mode === "stop" ? "Stopped" : "Paused";
    return <Badge tone="warning">{label}</Badge>;
  }
  const trigger = describeState(state, deployment.trigger_refusing);
  if (state !== "failing") {
    if (isPartlyPaused(deployment)) return <Badge tone="warning">Paused at some sites</Badge>;
    if (deployment.sites?.some((each) => each.state === "unknown")) {
      return <Badge tone="warning">Unknown at some sites</Badge>;
    }
  }
  if (!trigger || trigger.tone === "success") return <Badge tone="success">Active</Badge>;
  return <Badge tone={trigger.tone}>Trigger {trigger.label.toLowerCase()}</Badge>;
}

/** Return a function that describes what starts a process, or `only` this one. */
export function useTriggerNames(only?: string): (deployment: Deployment) => string {
  const enabled = useCan()({ permission: "trigger.list", anywhere: true });
  const triggers = useAll("/triggers", { query: { process: only } }, { enabled }).data;
  const byName = new Map(triggers?.map((each) => [`${each.environment}/${each.process}`, each]));
  return ({ environment, process, listener, has_trigger, replicates }) => {
    if (replicates) return "Table replication";
    if (listener || !has_trigger) return listener || "Manual";
    const trigger = byName.get(`${environment}/${process}`);
    return describeSchedule(trigger?.schedule) || "Event";
  };
}
