import { useState } from "react";
import { ApiError } from "@/api/client";
import type { Schema } from "@/api/client";
import { Button, Checkbox, Notice } from "@/ui";
import { plural } from "@/ui/format";
import styles from "./deploy.module.css";

type Difference = Schema<"MergeDifference">;
type Side = "mine" | "theirs";
interface Report {
  kept?: Difference[];
  conflicts?: Difference[];
}

/** Return the conflicts and kept changes of a refused request. */
export function reportOf(error: unknown): Report | undefined {
  const isAboutMerge = error instanceof ApiError && "conflicts" in error.problem;
  return isAboutMerge ? (error.problem as Report) : undefined;
}

function Value({ text }: { text: string | null }) {
  return text ? <pre>{text}</pre> : <p className="muted">Not present</p>;
}

/** Let the user settle conflicts with others' changes. `body` belongs in each request. */
export function useMerge(environment: string) {
  const initial = { environment, overwrite: false, chosen: [] as [Difference, Side][] };
  const [stored, setState] = useState(initial);
  const state = stored.environment === environment ? stored : initial;
  const { overwrite, chosen } = state;
  const choices = Object.fromEntries(chosen.map(([{ id }, side]) => [id, side]));
  const isOpen = ({ id }: Difference) => !(id in choices);
  const labels = { mine: "Use mine", theirs: `Keep ${environment}’s` };

  function choose(conflict: Difference, side: Side) {
    const others = chosen.filter(([{ id }]) => id !== conflict.id);
    setState({ ...state, chosen: [...others, [conflict, side]] });
  }

  function show(report: Report | undefined) {
    const kept = report?.kept?.filter(isOpen) ?? [];
    const conflicts = [
      ...chosen.map(([each]) => each),
      ...(report?.conflicts?.filter(isOpen) ?? []),
    ];
    conflicts.sort((a, b) => a.name.localeCompare(b.name));
    return (
      <>
        {conflicts.length > 0 && !overwrite && (
          <Notice
            tone="warning"
            title={`${plural(conflicts.length, "conflict")} with changes made in ${environment}`}
          >
            <p>These parts were also changed after you started. Choose what to deploy.</p>
            {conflicts.map((conflict) => (
              <div
                key={conflict.id}
                className={styles.conflict}
                role="group"
                aria-label={conflict.name}
              >
                <code>{conflict.name}</code>
                {(["mine", "theirs"] as const).map((side) => (
                  <div key={side}>
                    <Button
                      small
                      variant={choices[conflict.id] === side ? "primary" : undefined}
                      aria-pressed={choices[conflict.id] === side}
                      onClick={() => choose(conflict, side)}
                    >
                      {labels[side]}
                    </Button>
                    <Value text={conflict[side]} />
                  </div>
                ))}
              </div>
            ))}
          </Notice>
        )}
        {(kept.length > 0 || overwrite) && (
          <Notice
            tone={overwrite ? "warning" : undefined}
            title={`Changes made in ${environment} are ${overwrite ? "discarded" : "kept"}`}
          >
            {!overwrite && (
              <div className={styles.kept} role="group" aria-label="Kept changes" tabIndex={0}>
                {kept.map(({ id, name, theirs }) => (
                  <p key={id}>
                    {name}: {theirs ? <code>{theirs.trim()}</code> : "removed"}
                  </p>
                ))}
              </div>
            )}
            <Checkbox
              label="Discard these changes"
              checked={overwrite}
              onChange={(checked) => setState({ ...state, overwrite: checked })}
            />
          </Notice>
        )}
      </>
    );
  }

  return {
    body: { choices: chosen.length ? choices : undefined, overwrite },
    show,
  };
}

/** For a form without a plan: `send` a request, and show its conflicts in `notice` if it has any. */
export function useMergeOnSave(environment: string) {
  const merge = useMerge(environment);
  const [report, setReport] = useState<Report>();
  async function send<T>(run: (body: typeof merge.body) => Promise<T>): Promise<T> {
    try {
      return await run(merge.body);
    } catch (error) {
      if (!reportOf(error)?.conflicts?.length) throw error;
      setReport(reportOf(error));
      throw new Error("Nothing was changed. Settle each conflict above, and try again.", {
        cause: error,
      });
    }
  }
  return { send, notice: merge.show(report) };
}
