import { useId } from "react";
import { useLocation } from "wouter";
import { ApiError, request } from "@/api/client";
import { useAction, useRead } from "@/api/queries";
import { Button, Card, ErrorNotice, Loaded, Notice, toast } from "@/ui";
import type { ButtonProps } from "@/ui/Button";
import { formatList } from "@/ui/format";
import styles from "./switches.module.css";

const SWITCHES = [
  {
    name: "record_documents",
    label: "Record documents",
    meaning: "New executions keep a sample of each step’s output, for users who may read payloads.",
  },
  {
    name: "draft_writes",
    label: "Allow writes from drafts",
    meaning: "A designer can send a step’s request for real, after reviewing it.",
  },
  {
    name: "require_replay",
    label: "Require replay",
    meaning: "Each change runs on recent inputs first, and a user must accept any difference.",
  },
  {
    name: "strict",
    label: "Strict",
    meaning: "A new version is refused if it has a warning about a possible wrong result.",
  },
] as const;

type Switch = (typeof SWITCHES)[number];

function SwitchRow(props: Switch & { isOn: boolean; note?: string; button: ButtonProps }) {
  const id = useId();
  return (
    <div className={styles.row}>
      <div>
        <strong id={id}>{props.label}</strong>
        <small>
          {props.meaning} {props.note}
        </small>
      </div>
      <Button
        role="switch"
        className={styles.switch}
        aria-checked={props.isOn}
        aria-labelledby={id}
        {...props.button}
      />
    </div>
  );
}

export function SwitchesCard({ environment }: { environment: string }) {
  const [, navigate] = useLocation();
  const path = { environment };
  const query = useRead("/environments/{environment}/switches", { path });
  const change = useAction(async ({ name, label, isOn }: Switch & { isOn: boolean }) => {
    try {
      const body = { [name]: isOn, reason: "" };
      const result = await request("post", "/environments/{environment}/switches", { path, body });
      toast(`“${label}” is ${isOn ? "on" : "off"} in ${environment}.`);
      return result.warnings;
    } catch (error) {
      if (!(error instanceof ApiError) || error.problem.code !== "approval_required") throw error;
      navigate(`/environments/changes/${(error.problem as { promotion: string }).promotion}`);
      toast("Approval requested. Nothing changes until another user approves.");
      return [];
    }
  });
  return (
    <Card title="Real data and safety">
      <Loaded query={query}>
        {(switches) => {
          const own = Object.entries(switches.recording_overrides).map(
            ([process, isOn]) => `${isOn ? "on" : "off"} for ${process}`,
          );
          const note = own.length ? `It is always ${formatList(own)}.` : undefined;
          return SWITCHES.map((each) => (
            <SwitchRow
              key={each.name}
              {...each}
              isOn={Boolean(switches[each.name])}
              note={each.name === "record_documents" ? note : undefined}
              button={{
                need: { permission: "process.apply", environment },
                disabled: change.isPending,
                onClick: () => change.mutate({ ...each, isOn: !switches[each.name] }),
              }}
            />
          ));
        }}
      </Loaded>
      {change.data?.map((warning) => (
        <Notice key={warning} tone="warning">
          {warning}
        </Notice>
      ))}
      <ErrorNotice error={change.error} />
    </Card>
  );
}
