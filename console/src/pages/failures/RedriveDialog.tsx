import { useQuery } from "@tanstack/react-query";
import { useState } from "react";
import { request } from "@/api/client";
import { parseJson } from "@/api/json";
import { READ_ONCE } from "@/api/queries";
import { sentence } from "@/pages/executions/execution";
import { ActionDialog, Checkbox, Loaded, Notice } from "@/ui";
import { Version } from "@/ui/Version";
import { Consents } from "./Consents";
import type { Consent } from "./Consents";

const FIRST_STEP = "/";

interface Props {
  id: string;
  process: string;
  /** The edited document as valid JSON, if it was edited. */
  edit: string | undefined;
  onRedriven: () => void;
  onClose: () => void;
}

/** Show the plan of a redrive, and carry it out. */
export function RedriveDialog({ id, process, edit, onRedriven, onClose }: Props) {
  const [isFromStart, setFromStart] = useState(false);
  const [consent, setConsent] = useState<Consent>({});
  const send = (fields: { plan?: boolean; reason?: string }) =>
    request("post", "/deadletters/{dead_letter}/redrive", {
      path: { dead_letter: id },
      body: {
        ...fields,
        ...consent,
        show: false,
        from: isFromStart ? FIRST_STEP : undefined,
        document: edit?.trim() ? parseJson(edit) : undefined,
      },
    });
  const preview = useQuery({
    queryKey: ["redrive-plan", id, isFromStart, consent],
    queryFn: () => send({ plan: true }),
    ...READ_ONCE,
  });
  return (
    <ActionDialog
      label="Repair"
      title="Repair this dead letter?"
      isBlocked={preview.data?.plan?.refused !== ""}
      isDestructive={consent.repeat || consent.overwrite}
      run={async (reason) => {
        const redriven = await send({ reason });
        onRedriven();
        return redriven;
      }}
      done={(redriven) => `Sent again as execution ${redriven.redriven_as}.`}
      onClose={onClose}
    >
      <Loaded query={preview}>
        {({ plan }) =>
          plan?.refused ? (
            <Notice tone="danger" title="This repair would be rejected">
              {sentence(plan.refused)}
            </Notice>
          ) : (
            <Notice title="Plan">
              A new execution of version <Version process={process} version={plan?.version ?? ""} />{" "}
              takes the {edit === undefined ? "original" : "edited"} document and starts at{" "}
              {plan?.begins_at === FIRST_STEP
                ? "the first step."
                : `step ${plan?.begins_at}. Earlier steps are not repeated.`}
              {plan?.warning && ` ${sentence(plan.warning)}`}
            </Notice>
          )
        }
      </Loaded>
      <div>
        <Checkbox
          label="Start at the first step instead of where it stopped"
          checked={isFromStart}
          onChange={setFromStart}
        />
        <Consents value={consent} onChange={setConsent} />
      </div>
    </ActionDialog>
  );
}
