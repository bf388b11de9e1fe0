/** Word the events of a timeline. `docs/reference/record-tracing.md` lists their kinds and facts. */

import type { Schema } from "@/api/client";
import type { Tone } from "@/ui";
import { withControlNames } from "@/ui/controlNames";
import { capitalize, formatDuration, formatInstant, plural } from "@/ui/format";

const KINDS: Record<string, readonly [label: string, tone: Tone]> = {
  accepted: ["Accepted", "info"],
  assigned: ["Assigned", "info"],
  intent: ["About to send", "neutral"],
  confirmed: ["Outcome known", "neutral"],
  in_doubt: ["In doubt", "warning"],
  resolved: ["Resolved", "accent"],
  waiting: ["Waiting", "accent"],
  signal: ["Signal arrived", "accent"],
  signal_taken: ["Signal consumed", "neutral"],
  decided: ["Approval decided", "accent"],
  dispatched_ended: ["Child finished", "neutral"],
  part_ended: ["Child finished", "neutral"],
  answered: ["Response sent", "neutral"],
  answer_ignored: ["Response ignored", "warning"],
  pending: ["Queued again", "info"],
  worker_died: ["Worker died", "danger"],
  held: ["Held", "warning"],
  hold_over: ["Hold expired", "warning"],
  quarantined: ["Quarantined", "warning"],
  refused: ["Stale command rejected", "warning"],
  variables_saved: ["Variables saved", "neutral"],
  progress_saved: ["Progress saved", "neutral"],
  taken_back: ["Undone by a retry", "warning"],
  deadline: ["Timed out", "warning"],
  deadline_breached: ["Deadline breached", "warning"],
  not_heard: ["Trigger skipped", "warning"],
  cancel: ["Cancel requested", "warning"],
  given_up: ["Failed by an operator", "danger"],
  key_free: ["Key released", "neutral"],
  load: ["Load totals", "neutral"],
  truncated: ["Timeline full", "warning"],
};
const FACT_NAMES: Record<string, string> = {
  word: "command",
  said_token: "fencing token",
  letter: "dead letter",
  actor: "by",
  how: "outcome",
  alone: "dedicated worker",
  sequence: "number",
};
const REASONS = new Map([
  ["hint", "started at once on the accepting node"],
  ["least_loaded", "the node had the lowest load"],
  ["returned", "continues an earlier attempt"],
  ["lease_expired", "the node stopped responding"],
  ["node_dead", "the node died"],
  ["unreachable", "the node became unreachable"],
  ["higher_incarnation", "the node restarted"],
  ["at_once", "the connection is at its concurrency limit"],
  ["breaker", "the circuit breaker is open"],
]);
const HIDDEN_FACTS = ["execution", "effect", "hint", "class", "at_ms", "charged"];
const CODE_FACTS = ["reason", "how", "answer", "state"];

function words(code: string): string {
  return code.replaceAll("_", " ").toLowerCase();
}

function describeFact(name: string, value: unknown): string {
  const reason = name === "reason" && REASONS.get(String(value));
  if (reason) return reason;
  if (name === "until_ms") return `until ${formatInstant(Number(value))}`;
  if (name === "after_ms") return `after ${formatDuration(Number(value))}`;
  const values = [value].flat().map((each) => {
    if (typeof each === "object") return (each as { node?: string }).node;
    return CODE_FACTS.includes(name) && /^\w+$/.test(String(each)) ? words(String(each)) : each;
  });
  return values.length ? `${FACT_NAMES[name] ?? words(name)}: ${values.join(", ")}` : "";
}

function describeStep(facts: Record<string, unknown>): unknown[] {
  return [
    facts.step,
    `${facts.documents_in} in, ${facts.documents_out} out`,
    formatDuration(Number(facts.duration_us) / 1000),
    facts.retries && plural(Number(facts.retries), "retry", "retries"),
    facts.error_code,
    facts.error ?? facts.detail,
  ];
}

function logTone({ type, detail }: Record<string, unknown>): Tone {
  if (type !== "log") return "neutral";
  if (String(detail).startsWith("error: ")) return "danger";
  return String(detail).startsWith("warning: ") ? "warning" : "neutral";
}

export function describeEvent({ kind, facts }: Schema<"TimelineRow">) {
  const parts =
    kind === "step"
      ? describeStep(facts)
      : Object.entries(facts)
          .filter(([name, value]) => value && !HIDDEN_FACTS.includes(name))
          // A step's error `unreachable` is not the loss of a node.
          .filter(([name, value]) => name !== "reason" || value !== facts.error_code)
          .map(([name, value]) => describeFact(name, value));
  const hasFailed = Boolean(facts.error_code) || facts.state === "FAILED";
  const hasCompleted = kind === "ended" && facts.state === "COMPLETED";
  const usual: Tone = hasFailed ? "danger" : hasCompleted ? "success" : logTone(facts);
  const [label, tone] = KINDS[kind] ?? [capitalize(words(kind)), usual];
  return { label, tone, text: withControlNames(parts.filter(Boolean).join(" · ")) };
}
