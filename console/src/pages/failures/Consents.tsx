import { Checkbox } from "@/ui";
import { CONTROLS } from "@/ui/controlNames";

const LABELS = {
  repeat: `${CONTROLS.repeat}: effects that have already happened may happen again`,
  overwrite: `${CONTROLS.overwrite}: old or partial data may replace what a target holds`,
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
