import { keepPreviousData, useQuery } from "@tanstack/react-query";
import { useState } from "react";
import type { ReactNode } from "react";
import { useLocation } from "wouter";
import { request } from "@/api/client";
import type { Schema } from "@/api/client";
import { READ_ONCE } from "@/api/queries";
import { useCan } from "@/app/session";
import { Guarded, ProcessName } from "@/pages/executions/cells";
import {
  ActionDialog,
  Button,
  Card,
  Checkbox,
  DataTable,
  Loaded,
  Notice,
  Select,
  UnansweredSites,
} from "@/ui";
import type { ButtonProps } from "@/ui/Button";
import { CONTROLS, missingControls, ROWS, whereToFind } from "@/ui/controlNames";
import type { Control } from "@/ui/controlNames";
import { formatCount, plural } from "@/ui/format";
import { Advice } from "./Advice";
import { BULK_ACTIONS } from "./bulk";
import type { BulkAction } from "./bulk";
import { Consents } from "./Consents";
import type { Consent } from "./Consents";
import { planLines } from "./planWording";

const RATES = [
  { value: "", label: "As fast as possible" },
  { value: "100/s", label: "100 per second" },
  { value: "10/s", label: "10 per second" },
  { value: "1/s", label: "1 per second" },
  { value: "10/m", label: "10 per minute" },
];

const ROW_CHOICES = [
  { value: "", label: "Ask me" },
  ...Object.entries(ROWS).map(([value, label]) => ({ value, label })),
];

interface Props {
  action: BulkAction;
  /** Empty values are left out. `until` should end just after the newest item on the page. */
  filter: Record<string, string>;
  /** Limits the action to one site of a hub. */
  site?: string;
  /** Shown above the plan. */
  children?: ReactNode;
}

/** Show exactly what a bulk action would change, and then start it. */
export function BulkButton(
  props: Props & { label: string } & Pick<ButtonProps, "small" | "icon" | "variant">,
) {
  const { label, small, icon, variant, ...bulk } = props;
  const can = useCan();
  const [isOpen, setOpen] = useState(false);
  const scope = { environment: bulk.filter.environment, process: bulk.filter.process };
  const missing = [BULK_ACTIONS[bulk.action].permission, "bulk.start"]
    .map((permission) => ({ permission, ...scope, anywhere: true }))
    .find((need) => !can(need));
  return (
    <>
      <Button {...{ small, icon, variant }} need={missing} onClick={() => setOpen(true)}>
        {label}
      </Button>
      {isOpen && <BulkDialog {...bulk} onClose={() => setOpen(false)} />}
    </>
  );
}

function BulkDialog({
  action,
  site,
  children,
  onClose,
  ...props
}: Props & { onClose: () => void }) {
  const { verb, noun, isDestructive } = BULK_ACTIONS[action];
  const [, navigate] = useLocation();
  const [id] = useState(() => `bulk-${crypto.randomUUID()}`);
  const [rate, setRate] = useState("");
  const [consent, setConsent] = useState<Consent>({});
  const [dismiss, setDismiss] = useState(false);
  const [skip, setSkip] = useState<string[]>([]);
  const [rows, setRows] = useState("");
  const isPlanned = ["repair", "retry", "redrive"].includes(action);
  const offered: Control[] = ["repeat", "overwrite", "skip", "rows"];
  if (action === "repair") offered.push("dismiss");
  const answers = { ...consent, ...(skip.length > 0 && { skip }), ...(rows && { rows }) };
  const options = dismiss ? { dismiss } : answers;
  // Items that appear while the dialog is open must not join the selection.
  const [until] = useState(
    () => props.filter.until || (props.filter.execution ? "" : String(Date.now())),
  );
  const filter = Object.fromEntries(
    Object.entries({ ...props.filter, until }).filter(([, value]) => value),
  );
  const plan = useQuery({
    queryKey: ["bulk-plan", action, filter, options, site],
    queryFn: () =>
      request("post", "/bulk-actions", { body: { action, filter, options, plan: true }, site }),
    placeholderData: keepPreviousData,
    ...READ_ONCE,
  });
  const count = plan.data?.items ?? 0;
  const acceptedCount = count - (plan.data?.refused ?? 0);
  const accepted = `${acceptedCount < count ? `${formatCount(acceptedCount)} of ` : ""}${plural(count, noun)}`;
  async function start(reason: string) {
    const body = { id, action, filter, options, max: count, rate, reason };
    const started = await request("post", "/bulk-actions", { body, site });
    navigate("/failures?tab=bulk");
    return started;
  }
  return (
    <ActionDialog
      size="wide"
      title={`${verb} ${noun}s`}
      label={acceptedCount ? `${dismiss ? "Dismiss" : verb} ${accepted}` : verb}
      isDestructive={isDestructive || Object.values(options).some(Boolean)}
      isBlocked={!acceptedCount || plan.isPlaceholderData}
      requiresReason={action === "discard" || dismiss}
      run={start}
      done={({ items }) => `Started a bulk action on ${plural(items, noun)}.`}
      onClose={onClose}
    >
      {children}
      <UnansweredSites route="bulk-plan" />
      <Loaded query={plan}>
        {(value) => <Plan plan={value} {...{ noun, isPlanned, offered }} />}
      </Loaded>
      {isPlanned && (
        <div>
          {!dismiss && <Consents value={consent} onChange={setConsent} />}
          {action === "repair" && (
            <Checkbox
              label={`${CONTROLS.dismiss}: run nothing, close these failures and discard their dead letters`}
              checked={dismiss}
              onChange={setDismiss}
            />
          )}
          {!dismiss && (
            <SkippedSteps steps={plan.data?.skippable} value={skip} onChange={setSkip} />
          )}
        </div>
      )}
      {isPlanned && !dismiss && (
        <Select
          label={CONTROLS.rows}
          hint="Applies if rows have changed or left the source since a run read them."
          value={rows}
          onChange={setRows}
          options={ROW_CHOICES}
        />
      )}
      <Select
        label="Pace"
        hint="A slower pace protects a target that has just recovered. You can stop at any time."
        value={rate}
        onChange={setRate}
        options={RATES}
      />
    </ActionDialog>
  );
}

interface SkippedProps {
  steps?: string[];
  value: string[];
  onChange: (value: string[]) => void;
}

function SkippedSteps({ steps = [], value, onChange }: SkippedProps) {
  const offered = [...new Set([...steps, ...value])];
  if (!offered.length) return null;
  return (
    <details>
      <summary>{CONTROLS.skip}</summary>
      {offered.map((step) => (
        <div key={step}>
          <Checkbox
            label={`Step ${step} sends none of these records`}
            checked={value.includes(step)}
            onChange={(checked) =>
              onChange(checked ? [...value, step] : value.filter((each) => each !== step))
            }
          />
        </div>
      ))}
    </details>
  );
}

interface PlanProps {
  plan: Schema<"BulkShape">;
  noun: string;
  isPlanned: boolean;
  offered: Control[];
}

function Plan({ plan, noun, isPlanned, offered }: PlanProps) {
  const { items, matching = 0, refused = 0, kinds = [], samples = [] } = plan;
  const lines = planLines(plan);
  const records = [...new Set(samples.flatMap(({ record }) => record || []))];
  if (!items) return <Notice>No {noun} is selected, so there is nothing to do.</Notice>;
  const refusal = `${refused === items ? "This" : `${formatCount(refused)} of these`} would be rejected`;
  const advice = lines.length > 0 && (
    <Notice
      tone={refused === items ? "danger" : isPlanned && !refused ? "info" : "warning"}
      title={refused ? refusal : isPlanned ? "Plan" : "Consequences"}
    >
      {lines.map((line, at) => (
        <p key={at}>
          <Advice text={line} />{" "}
          {whereToFind(missingControls(line, offered), "use “Repair” on the execution's page")}
        </p>
      ))}
    </Notice>
  );
  return (
    <>
      {refused > 0 && advice}
      <p>
        <strong>Exactly {plural(items, noun)} selected.</strong>{" "}
        {matching > items && `These are the oldest of ${formatCount(matching)} that match. `}
        Any that appear from now on are not included.
      </p>
      {records.length > 0 && (
        <p>
          {items > records.length ? "The records include" : "Records"}:{" "}
          <Guarded text={records.join("; ")} />
        </p>
      )}
      <Card flush>
        <DataTable
          label="Selection"
          rows={kinds}
          rowKey={(row) => JSON.stringify(row)}
          columns={[
            { header: "Process", cell: (row) => <ProcessName {...row} /> },
            { header: "Step", cell: (row) => row.step },
            { header: "Error code", cell: (row) => <code>{row.error_code}</code> },
            { header: "Count", kind: "number", cell: (row) => formatCount(row.count) },
          ]}
          empty={null}
        />
      </Card>
      {!refused && advice}
    </>
  );
}
