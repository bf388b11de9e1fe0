import { Checkbox } from "@/ui";

/** The labels name the CLI's flags, because the planner's messages do. */
const LABELS = {
  repeat: "Allow effects that have already happened to happen again (--repeat)",
  overwrite: "Allow old or partial data to replace what a target holds (--overwrite)",
};

type Risk = keyof typeof LABELS;
export type Consent = Partial<Record<Risk, boolean>>;

interface Props {
  risks?: Risk[];
  value: Consent;
  onChange: (value: Consent) => void;
}

/** One checkbox for each risk that the repair planner takes only with consent. */
export function Consents({ risks = ["repeat", "overwrite"], value, onChange }: Props) {
  return (
    <div role="group" aria-label="Accepted risks">
      {risks.map((risk) => (
        <div key={risk}>
          <Checkbox
            label={LABELS[risk]}
            checked={Boolean(value[risk])}
            onChange={(checked) => onChange({ ...value, [risk]: checked })}
          />
        </div>
      ))}
    </div>
  );
}
