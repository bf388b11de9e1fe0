import { useState } from "react";
import { request } from "@/api/client";
import type { Schema } from "@/api/client";
import { useFleetPlan } from "@/pages/sites/moves/FleetPlan";
import { labelPairs, parseLabels } from "@/pages/sites/sites";
import { ActionDialog, TextArea, TextField } from "@/ui";
import { DialogButton } from "@/ui/DialogButton";
import { plural } from "@/ui/format";
import { useReview } from "@/ui/useReview";

const MINUTE_MS = 60_000;

interface Props {
  environment: string;
  attachment?: Schema<"AttachBody">;
}

/** Choose the sites of an environment, and the stages in which changes reach them. */
export function AttachButton(props: Props) {
  return (
    <DialogButton
      small
      need={{ permission: "site.attach", environment: props.environment }}
      dialog={(onClose) => <AttachDialog {...props} onClose={onClose} />}
    >
      {props.attachment ? "Edit sites" : "Attach to sites"}
    </DialogButton>
  );
}

function AttachDialog({ environment, attachment = {}, onClose }: Props & { onClose(): void }) {
  const [sites, setSites] = useState(attachment.sites?.join(", ") ?? "");
  const [labels, setLabels] = useState(labelPairs(attachment.labels ?? {}).join(", "));
  const [stages, setStages] = useState(attachment.stages?.join("\n") ?? "");
  const [minutes, setMinutes] = useState(String((attachment.soak_ms ?? 5 * MINUTE_MS) / MINUTE_MS));
  const [failures, setFailures] = useState(String(attachment.failures_max ?? 0));
  const path = { environment };
  const body = () => ({
    sites: sites.split(/[\s,]+/).filter(Boolean),
    labels: parseLabels(labels),
    stages: stages.split("\n").filter((line) => line.trim()),
    soak_ms: Math.round(Number(minutes) * MINUTE_MS),
    failures_max: Number(failures),
  });
  const review = useReview([sites, labels, stages], () =>
    request("post", "/environments/{environment}/sites/plan", { path, body: body() }),
  );
  const moves = useFleetPlan(review.plan);
  return (
    <ActionDialog
      label="Attach"
      title={`Sites of ${environment}`}
      size="wide"
      first={review.first}
      isBlocked={moves.isBlocked || !(sites + labels).trim()}
      clearsErrorOnEdit
      run={(reason) =>
        request("put", "/environments/{environment}/sites", { path, body: body(), reason })
      }
      done={({ sites, warnings }) =>
        [
          `Attached to ${plural(sites.length, "site")}`,
          ...warnings.filter((each) => !review.plan?.warnings.includes(each)),
        ].join(". ")
      }
      onClose={onClose}
    >
      <p>
        These sites replace the present ones. The environment's triggers stop on the hub, unless you
        also name <code>hub</code>.
      </p>
      <TextField label="Sites" placeholder="plant-a, plant-b" value={sites} onChange={setSites} />
      <TextField
        label="And every site with these labels"
        placeholder="kind=plant"
        value={labels}
        onChange={setLabels}
      />
      <TextArea
        label="Stages (optional)"
        hint="One stage per line, as site names or labels. The remaining sites form the last stage."
        rows={2}
        value={stages}
        onChange={setStages}
      />
      {stages.trim() && (
        <>
          <TextField
            label="Minutes between stages"
            type="number"
            min={0}
            step="any"
            required
            value={minutes}
            onChange={setMinutes}
          />
          <TextField
            label="Failed executions that a stage tolerates"
            type="number"
            min={0}
            required
            value={failures}
            onChange={setFailures}
          />
        </>
      )}
      {moves.view}
    </ActionDialog>
  );
}
