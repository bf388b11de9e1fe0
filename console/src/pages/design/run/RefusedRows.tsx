import { refusedRows } from "@/designer/columns/refusedRows";
import { useDatabase } from "@/designer/columns/useDatabase";
import { Prose } from "@/designer/forms/Hint";
import { useSamples } from "@/designer/samples/SampleProvider";
import type { Process } from "@/process/model";
import { Notice } from "@/ui";
import type { Outcome } from "./outcome";

const SHOWN_MAX = 8;

export function Misfits({ title, problems }: { title: string; problems: readonly string[] }) {
  if (!problems.length) return null;
  return (
    <Notice tone="warning" title={title}>
      {problems.slice(0, SHOWN_MAX).map((problem, index) => (
        <p key={index}>
          <Prose text={problem} />
        </p>
      ))}
      {problems.length > SHOWN_MAX && <p>And {problems.length - SHOWN_MAX} more.</p>}
    </Notice>
  );
}

/** A draft run writes nothing, so compare its rows with the columns that would receive them. */
export function RefusedRows({ model, effects }: { model: Process; effects: Outcome["effects"] }) {
  const database = useDatabase(useSamples(), model, "fetch");
  const problems = refusedRows(model, database, effects);
  return <Misfits title="Some rows do not fit their table" problems={problems} />;
}
