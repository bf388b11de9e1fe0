import { useQuery } from "@tanstack/react-query";
import { useState } from "react";
import { request } from "@/api/client";
import type { Schema } from "@/api/client";
import { parseJson } from "@/api/json";
import { READ_ONCE, useRead } from "@/api/queries";
import { useCan } from "@/app/session";
import { processText } from "@/pages/executions/detail/reads";
import { needs, sentence } from "@/pages/executions/execution";
import { executionHref } from "@/pages/executions/links";
import { parseProcess } from "@/process/model";
import { ActionDialog, Loaded, Notice, Select } from "@/ui";
import { CONTROLS } from "@/ui/controlNames";
import { Version } from "@/ui/Version";
import { Consents } from "./Consents";
import type { Consent } from "./Consents";
import { RefusalAdvice } from "./RefusalAdvice";

const FIRST_STEP = "/";

interface Props {
  deadLetter: Schema<"DeadLetterHead">;
  /** The edited document as valid JSON, if it was edited. */
  edit: string | undefined;
  onRedriven: () => void;
  onClose: () => void;
}

/** Read the top-level steps of the active version, if the user may. */
function useStartSteps(deadLetter: Props["deadLetter"]): string[] {
  const { process, environment } = deadLetter;
  const can = useCan();
  const enabled = ["process.read", "version.read"].every((each) => can(needs(each, deadLetter)));
  const version = useRead(
    "/processes/{process}",
    { path: { process } },
    { enabled, ...READ_ONCE },
  ).data?.deployments.find((each) => each.environment === environment)?.version;
  const files = useRead(
    "/processes/{process}/versions/{version}",
    { path: { process, version: version ?? "" } },
    { enabled: !!version, ...READ_ONCE },
  ).data?.files;
  return parseProcess(processText(files, process) ?? "").root.steps.map(({ path }) => path);
}

/** Show the plan of a redrive, and carry it out. */
export function RedriveDialog({ deadLetter, edit, onRedriven, onClose }: Props) {
  const { id, process } = deadLetter;
  const [start, setStart] = useState("");
  const steps = useStartSteps(deadLetter);
  const [consent, setConsent] = useState<Consent>({});
  const send = (fields: { plan?: boolean; reason?: string }) =>
    request("post", "/deadletters/{dead_letter}/redrive", {
      path: { dead_letter: id },
      body: {
        ...fields,
        ...consent,
        show: false,
        from: start || undefined,
        document: edit?.trim() ? parseJson(edit) : undefined,
      },
    });
  const preview = useQuery({
    queryKey: ["redrive-plan", id, start, consent],
    queryFn: () => send({ plan: true }),
    ...READ_ONCE,
  });
  const advice = (text: string) => (
    <RefusalAdvice text={text} offered={["repeat", "overwrite", "from"]} failure={deadLetter} />
  );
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
      renderError={advice}
      done="The document was sent again."
      doneLink={({ redriven_as: execution }) =>
        execution ? { label: "Open the new execution", href: executionHref(execution) } : undefined
      }
      onClose={onClose}
    >
      <Loaded query={preview}>
        {({ plan }) =>
          plan?.refused ? (
            <Notice tone="danger" title="This repair would be rejected">
              {advice(plan.refused)}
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
      <Select
        label={CONTROLS.from}
        value={start}
        onChange={setStart}
        options={[
          { value: "", label: "Where it stopped" },
          { value: FIRST_STEP, label: "The first step" },
          ...steps.slice(1).map((step) => ({ value: step, label: `Step ${step}` })),
        ]}
      />
      <Consents value={consent} onChange={setConsent} />
    </ActionDialog>
  );
}
