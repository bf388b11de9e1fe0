import type { Schema } from "@/api/client";
import { Badge, Dialog, Facts, Notice, Time } from "@/ui";
import type { Tone } from "@/ui";

type AuditRecord = Schema<"AuditRecord">;

export const OUTCOMES: Record<string, { label: string; tone: Tone }> = {
  succeeded: { label: "Succeeded", tone: "success" },
  pending: { label: "Waiting", tone: "accent" },
  failed: { label: "Failed", tone: "danger" },
  denied: { label: "Denied", tone: "danger" },
  unknown: { label: "Unknown", tone: "warning" },
  started: { label: "Started", tone: "neutral" },
};

export function Outcome({ outcome, count, details }: AuditRecord) {
  const cause = details.promotion ? "approval" : details.site;
  return (
    <Badge tone={OUTCOMES[outcome]?.tone}>
      {OUTCOMES[outcome]?.label ?? outcome}
      {outcome === "pending" && cause && ` for ${cause}`}
      {count > 1 && ` ×${count}`}
    </Badge>
  );
}

export function RecordDialog({ record, onClose }: { record: AuditRecord; onClose: () => void }) {
  const details = Object.entries(record.details).map(([name, value]) => `${name}: ${value}`);
  return (
    <Dialog title={`Record ${record.sequence}: ${record.action}`} size="wide" onClose={onClose}>
      {record.outcome === "started" && (
        <Notice>
          This record was written before the change. Unless another record has its outcome, the
          change may or may not have happened.
        </Notice>
      )}
      <Facts
        items={{
          Time: <Time exact ms={record.at_ms} />,
          Actor: record.actor,
          Outcome: <Outcome {...record} />,
          "Error code": record.error,
          Target: record.target,
          Environment: record.environment,
          Reason: record.reason,
          Operation: record.operation,
          "Client address": record.address,
          Node: record.node,
          "Request ID": record.request,
          "Started in record": record.started || "",
        }}
      />
      <pre className="code">
        {[...details, `hash: ${record.hash}`, `previous hash: ${record.previous_hash}`].join("\n")}
      </pre>
    </Dialog>
  );
}
