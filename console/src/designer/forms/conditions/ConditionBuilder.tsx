import { Code, CornerDownRight, ListChecks, Plus, X } from "lucide-react";
import { useContext, useMemo, useState } from "react";
import { WrittenNumber } from "@/api/json";
import { valueAt } from "@/process/document";
import { Button, IconButton } from "@/ui";
import { ExpressionInput } from "../../expressions/ExpressionInput";
import { LiveResult } from "../../expressions/LiveResult";
import { writePath } from "../../expressions/paths";
import { useEvaluation } from "../../expressions/useEvaluation";
import { useStepSample } from "../../samples/SampleProvider";
import type { SampleDocument } from "../../samples/SampleProvider";
import type { Shape } from "../../samples/shape";
import { Combo } from "../Combo";
import { FormContext } from "../context";
import forms from "../forms.module.css";
import { useDraft } from "../useDraft";
import {
  fieldOfName,
  likelyOperator,
  nameOfField,
  OPERATOR_NAMES,
  operatorOf,
  readCondition,
  UNFINISHED,
  whatIsMissing,
  writeCondition,
} from "./conditions";
import type { Condition, OperatorName, Rule } from "./conditions";
import styles from "./conditions.module.css";

const BLANK: Rule = { field: "", operator: "is", value: "" };
const GROUPS = [...new Set(OPERATOR_NAMES.map((name) => operatorOf(name).group))];
const PLACEHOLDERS = { text: "Value", texts: "Values, with commas", number: "Number", date: "" };

interface SampleField {
  field: string;
  values: readonly unknown[];
}

/** Return the fields that have one value in a document. A list is offered only as a whole. */
function sampleFields(
  shape: Shape | undefined,
  documents: readonly SampleDocument[],
  above: readonly string[] = [],
): SampleField[] {
  return (shape?.children ?? []).flatMap((child) => {
    const path = [...above, child.name];
    if (child.children.length && !child.isList) return sampleFields(child, documents, path);
    const values = documents.map(({ value }) => valueAt(value, path));
    return { field: writePath(path), values: values.length ? values : [child.example] };
  });
}

interface RuleProps {
  label: string;
  rule: Rule;
  fields: readonly SampleField[];
  onChange: (rule: Rule) => void;
  onRemove?: () => void;
}

function RuleRow({ label, rule, fields, onChange, onRemove }: RuleProps) {
  const [name, editName] = useDraft(nameOfField(rule.field));
  const [isChosen, setChosen] = useState(!!rule.field);
  const { takes } = operatorOf(rule.operator);
  const values = fields.find(({ field }) => field === rule.field)?.values ?? [];
  const examples = values
    .filter(
      (value) => value instanceof WrittenNumber || (value != null && typeof value !== "object"),
    )
    .map(String);
  const missing = rule.field || rule.value ? whatIsMissing(rule) : "";
  function changeField(typed: string) {
    const known = fields.find(({ field }) => nameOfField(field) === typed);
    const field = known?.field ?? fieldOfName(typed);
    const keepsOperator = isChosen || !!rule.value;
    editName(typed, nameOfField(field));
    onChange({
      ...rule,
      field,
      operator: keepsOperator ? rule.operator : likelyOperator(known?.values ?? []),
    });
  }
  return (
    <div className={styles.rule}>
      <Combo
        label={`${label}: field`}
        placeholder="Field"
        value={name}
        options={fields.map(({ field }) => nameOfField(field))}
        onChange={changeField}
      />
      {onRemove && <IconButton small icon={X} label={`Remove ${label}`} onClick={onRemove} />}
      <div className={styles.test}>
        <select
          className={forms.input}
          aria-label={`${label}: operator`}
          value={rule.operator}
          onChange={({ target }) => {
            setChosen(true);
            onChange({ ...rule, operator: target.value as OperatorName });
          }}
        >
          {GROUPS.map((group) => (
            <optgroup key={group} label={group}>
              {OPERATOR_NAMES.filter((each) => operatorOf(each).group === group).map((each) => (
                <option key={each}>{each}</option>
              ))}
            </optgroup>
          ))}
        </select>
        {takes === "date" ? (
          <input
            type="date"
            className={forms.input}
            aria-label={`${label}: value`}
            value={rule.value}
            onChange={({ target }) => onChange({ ...rule, value: target.value })}
          />
        ) : (
          takes && (
            <Combo
              label={`${label}: value`}
              placeholder={PLACEHOLDERS[takes]}
              value={rule.value}
              options={takes === "text" ? examples : []}
              onChange={(value) => onChange({ ...rule, value })}
            />
          )
        )}
      </div>
      {missing && <small data-tone="danger">This rule needs {missing}.</small>}
    </div>
  );
}

/** Count the sample documents for which a condition holds, in one request. */
function Matches({ source, documents }: { source: string; documents: readonly SampleDocument[] }) {
  const all = useMemo(() => ({ value: { all: documents.map(({ value }) => value) } }), [documents]);
  const result = useEvaluation({ source: `$count(all[${source}])`, kind: "expression" }, all);
  if (!result) return null;
  if (result.error) return <small data-tone="warning">In the sample: {result.error}</small>;
  return (
    <small className={styles.matches} data-result>
      <CornerDownRight size={12} aria-hidden />
      True for {String(result.value)} of {documents.length} sample{" "}
      {documents.length === 1 ? "document" : "documents"}
    </small>
  );
}

export interface ConditionBuilderProps {
  label: string;
  /** JSONata, or an empty string. */
  value: string;
  onChange: (value: string) => void;
  /** The data that the condition reads. It defaults to the input of the form's step. */
  sample?: { shape?: Shape; documents: readonly SampleDocument[] };
  describedBy?: string;
  isInvalid?: boolean;
}

/** Build a condition from rules, or edit it as an expression if rules cannot express it. */
export function ConditionBuilder(props: ConditionBuilderProps) {
  const { label, onChange, describedBy, isInvalid } = props;
  const input = useStepSample(useContext(FormContext).step);
  const { shape, documents } = props.sample ?? input;
  const fields = useMemo(() => sampleFields(shape, documents), [shape, documents]);
  const [source, editSource] = useDraft(props.value);
  // Blank rules are not in the expression, so they are kept here.
  const [edited, setEdited] = useState<Condition>();
  const [prefersCode, setPrefersCode] = useState(false);
  const condition = edited && writeCondition(edited) === source ? edited : readCondition(source);
  function setSource(next: string) {
    editSource(next);
    if (next !== source) onChange(next);
  }

  if (!condition || prefersCode) {
    return (
      <div className={styles.condition}>
        <ExpressionInput
          attributes={{
            "aria-label": label,
            "aria-describedby": describedBy,
            "aria-invalid": isInvalid || undefined,
          }}
          value={source}
          onChange={(typed) => {
            setPrefersCode(true);
            setSource(typed);
          }}
          fields={shape}
          placeholder="Expression"
        />
        {source.trim() && !isInvalid && (
          <LiveResult source={source} document={props.sample ? documents[0] : input.document} />
        )}
        <div className={styles.actions}>
          <Button
            small
            variant="quiet"
            icon={ListChecks}
            onClick={() => {
              setPrefersCode(false);
              if (!condition) setSource("");
            }}
          >
            {condition ? "Use rules" : "Replace with rules"}
          </Button>
        </div>
      </div>
    );
  }

  const rules = condition.rules.length ? condition.rules : [BLANK];
  const change = (part: Partial<Condition>) => {
    const next = { ...condition, rules, ...part };
    setEdited(next);
    setSource(writeCondition(next));
  };
  const isCountable =
    documents.length > 0 &&
    !source.includes(UNFINISHED) &&
    !rules.some(({ field }) => field.startsWith("$"));
  return (
    <div
      className={styles.condition}
      role="group"
      aria-label={label}
      aria-describedby={describedBy}
    >
      {rules.length > 1 && (
        <select
          className={forms.input}
          aria-label={`${label}: rules to match`}
          value={condition.joiner}
          onChange={({ target }) => change({ joiner: target.value as Condition["joiner"] })}
        >
          <option value="and">All of these rules</option>
          <option value="or">Any of these rules</option>
        </select>
      )}
      {rules.map((rule, at) => (
        <RuleRow
          key={at}
          label={`${label} ${at + 1}`}
          {...{ rule, fields }}
          onChange={(next) => change({ rules: rules.with(at, next) })}
          onRemove={
            rules.length > 1 || rule.field
              ? () => change({ rules: rules.toSpliced(at, 1) })
              : undefined
          }
        />
      ))}
      {source && isCountable && <Matches {...{ source, documents }} />}
      <div className={styles.actions}>
        <Button
          small
          variant="quiet"
          icon={Plus}
          onClick={() => change({ rules: [...rules, BLANK] })}
        >
          Add a rule
        </Button>
        <Button small variant="quiet" icon={Code} onClick={() => setPrefersCode(true)}>
          Use an expression
        </Button>
      </div>
    </div>
  );
}
