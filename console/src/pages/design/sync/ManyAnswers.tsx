import { useState } from "react";
import { request } from "@/api/client";
import { ActionButton, Checkbox, Notice } from "@/ui";
import { formatCount, plural } from "@/ui/format";
import { completion } from "./requests";
import type { Scope } from "./requests";
import { answersOf, describeAnswer, describeState, nameOf } from "./states";
import type { Answer, SyncRecord } from "./states";
import styles from "./sync.module.css";
import { useSystems } from "./systems";

/** All records in a state. `max` is their number when the user chose them. */
export type WholeState = { state: string; max: number };

interface Props {
  scope: Scope;
  disabledReason?: string;
  record: string;
  /** The number of records in each state that the list shows. */
  counts: Record<string, number>;
  items: SyncRecord[];
  selected: SyncRecord[];
  whole?: WholeState;
  onSelect: (whole?: WholeState) => void;
  onAnswered: () => Promise<unknown>;
}

/** Give one answer for the selected records, or for all records in a state. */
export function ManyAnswers(props: Props) {
  const { scope, disabledReason, record, counts, items, selected, whole, onSelect } = props;
  const systems = useSystems();
  const [skipped, setSkipped] = useState("");
  const count = whole?.max ?? selected.length;
  const states = [...new Set(items.map(({ state }) => state))].filter(
    (state) => (counts[state] ?? 0) > 1,
  );
  async function send(answer: Answer, reason: string) {
    const which = whole
      ? { ...whole, record: record || undefined }
      : { selected: selected.map(nameOf) };
    const started = request("post", "/syncs/{environment}/{process}/resolve-many", {
      path: scope,
      site: scope.site,
      body: { ...which, answer, reason } as never,
    });
    const { answers = [] } = await completion(scope, started);
    const left = answers.reduce((sum, each) => sum + each.skipped, 0);
    const why = answers.find((each) => each.reason)?.reason;
    setSkipped(left ? `The answer did not apply to ${plural(left, "record")}: ${why}` : "");
    await props.onAnswered();
    return answers.reduce((sum, each) => sum + each.answered, 0);
  }
  const answers = [...new Set(selected.flatMap(answersOf))].filter(
    // All held changes are approved together with the button in their notice.
    (answer) => !whole?.state.startsWith("held_") || !["approve", "delete"].includes(answer),
  );
  return (
    <>
      {skipped && <Notice tone="warning">{skipped}</Notice>}
      {(states.length > 0 || count > 0) && (
        <div className={`row spread ${styles.many}`} role="group" aria-label="Answer many records">
          <div className="row">
            {states.map((state) => (
              <Checkbox
                key={state}
                label={`Select all ${formatCount(whole?.state === state ? whole.max : counts[state]!)} ${describeState(state)}`}
                checked={whole?.state === state}
                onChange={(isOn) => onSelect(isOn ? { state, max: counts[state]! } : undefined)}
              />
            ))}
          </div>
          <div className="row">
            {count > 0 && <strong>{formatCount(count)} selected:</strong>}
            {answers.map((answer) => {
              const [label, consequence] = describeAnswer(answer, systems, selected);
              return (
                <ActionButton
                  key={answer}
                  small
                  label={label}
                  title={`Answer ${plural(count, "record")}`}
                  isDestructive={answer === "delete"}
                  need={{ permission: "sync.resolve", ...scope }}
                  disabledReason={disabledReason}
                  run={(reason) => send(answer, reason)}
                  done={(answered) => `Your answer was applied to ${plural(answered, "record")}.`}
                >
                  {consequence && <p>{consequence}</p>}
                  <p>
                    A record to which this answer does not apply stays as it is.
                    {whole && " If there are more records by now, none is answered."}
                  </p>
                </ActionButton>
              );
            })}
          </div>
        </div>
      )}
    </>
  );
}
