import { useContext, useState } from "react";
import { valueAt } from "@/process/document";
import type { Fields } from "@/process/document";
import { useStepSample } from "../../samples/SampleProvider";
import { isRecord } from "../../samples/shape";
import { FormContext } from "../context";
import type { ControlProps } from "../context";
import { changeKey, labelOf } from "../editors";
import formStyles from "../forms.module.css";
import { useDraft } from "../useDraft";
import styles from "./types.module.css";

const TYPES: Record<string, string> = {
  any: "Any type",
  text: "Text",
  decimal: "Number",
  integer: "Whole number",
  boolean: "True or false",
  date: "Date",
  timestamp: "Date and time",
  timestamptz: "Date, time and zone",
  uuid: "UUID",
};
const NUMERIC = /^(decimal|integer|float|number)/;
const OFFERED_MAX = 100;

interface RuleProps {
  name: string;
  rule: Fields;
  onChange: (changes: Fields) => void;
}

function Bound({ name, rule, onChange, bound }: RuleProps & { bound: string }) {
  const [text, edit] = useDraft(String(rule[bound] ?? ""));
  function change(typed: string) {
    // Text that is no number is stored too, so that the check of the process reports it.
    const next = /^-?\d{1,9}(\.\d{0,6})?$/.test(typed) ? Number(typed) : typed || undefined;
    edit(typed, String(next ?? ""));
    onChange({ [bound]: next });
  }
  return (
    <label>
      <small>{labelOf(bound)}</small>
      <input
        className={formStyles.input}
        aria-label={`${labelOf(bound)} of ${name}`}
        value={text}
        onChange={({ target }) => change(target.value)}
      />
    </label>
  );
}

function Rule(props: RuleProps) {
  const { name, rule, onChange } = props;
  const type = String(rule.type ?? (rule.items ? "List" : "Object"));
  const changeType = (next: string) =>
    onChange({
      type: next,
      ...(!NUMERIC.test(next) && { minimum: undefined, maximum: undefined }),
    });
  return (
    <div className={styles.rule}>
      <span>{name}</span>
      <select
        className={formStyles.input}
        aria-label={`Type of ${name}`}
        disabled={!rule.type}
        value={type}
        onChange={({ target }) => changeType(target.value)}
      >
        {[...new Set([...Object.keys(TYPES), type])].map((each) => (
          <option key={each} value={each}>
            {TYPES[each] ?? each}
          </option>
        ))}
      </select>
      <label className="checkbox">
        <input
          type="checkbox"
          aria-label={`${name} is required`}
          checked={rule.required === true}
          onChange={({ target }) => onChange({ required: target.checked || undefined })}
        />
        Required
      </label>
      {NUMERIC.test(type) && (
        <div className={styles.bounds}>
          <Bound {...props} bound="minimum" />
          <Bound {...props} bound="maximum" />
        </div>
      )}
    </div>
  );
}

/** Return a rule as the file has it: nothing if it allows anything, and a bare type by its name. */
function shortened(rule: Fields): unknown {
  const entries = Object.entries(rule).filter(([, value]) => value !== undefined);
  if (entries.length > 1 || !rule.type) return Object.fromEntries(entries);
  return rule.type === "any" ? undefined : rule.type;
}

/** Choose a type for each field of the step's input, and whether it is required. */
export function TypeRules({ label, value, onChange }: ControlProps) {
  const { shape } = useStepSample(useContext(FormContext).step);
  const [added, setAdded] = useState<string[]>([]);
  const offered = shape.children.slice(0, OFFERED_MAX).map(({ name }) => name);
  const names = new Set([...offered, ...added, ...Object.keys(isRecord(value) ? value : {})]);
  function add(input: HTMLInputElement) {
    if (input.value) setAdded([...added, input.value]);
    input.value = "";
  }
  return (
    <div className={formStyles.items} role="group" aria-label={label}>
      {[...names].map((name) => {
        const stored = valueAt(value, [name]);
        const rule = isRecord(stored) ? stored : { type: stored ?? "any" };
        const change = (changes: Fields) =>
          changeKey(value, name, onChange)([], shortened({ ...rule, ...changes }));
        return <Rule key={name} {...{ name, rule }} onChange={change} />;
      })}
      <input
        className={formStyles.input}
        aria-label="Another field to check"
        placeholder="Another field to check"
        onBlur={({ target }) => add(target)}
        onKeyDown={({ key, currentTarget }) => key === "Enter" && add(currentTarget)}
      />
    </div>
  );
}
