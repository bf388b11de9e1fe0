/** Controls for single values. */

import { useContext } from "react";
import { stringify } from "yaml";
import { parseYaml } from "@/process/document";
import { CodeInput } from "../expressions/CodeInput";
import { ExpressionInput } from "../expressions/ExpressionInput";
import { LiveResult } from "../expressions/LiveResult";
import { useStepSample } from "../samples/SampleProvider";
import { Combo } from "./Combo";
import { ConditionBuilder } from "./conditions/ConditionBuilder";
import { FormContext } from "./context";
import { choiceLabel, withValue } from "./choiceLabels";
import type { ControlProps } from "./context";
import { fromText } from "./editors";
import styles from "./forms.module.css";
import { useInvalidEntry } from "./invalidEntries";
import { nameBeside } from "./labels";
import { useDraft } from "./useDraft";

const WHOLE = /^-?\d{1,15}$/;
const DURATION = /^\d{1,9}(ms|s|m|h|d)$/;

export function ariaOf({ label, describedBy, isRequired, isInvalid }: ControlProps) {
  return {
    "aria-label": label,
    "aria-describedby": describedBy,
    "aria-required": isRequired || undefined,
    "aria-invalid": isInvalid || undefined,
  };
}

function asText(value: unknown): string {
  return value == null ? "" : typeof value === "object" ? JSON.stringify(value) : String(value);
}

export function useText({ schema, value, onChange }: ControlProps) {
  const [text, edit] = useDraft(asText(value));
  const setText = (typed: string) => {
    const next = fromText(typed, schema);
    // A number is stored without trailing zeros, which must not remove them from the typed text.
    edit(typed, asText(next));
    onChange([], next);
  };
  return [text, setText] as const;
}

export function TextControl(props: ControlProps) {
  const [text, setText] = useText(props);
  const { suggestions } = props.schema;
  if (suggestions) {
    const placeholder = asText(props.schema.default);
    return (
      <Combo
        {...props}
        {...{ placeholder }}
        value={text}
        onChange={setText}
        options={suggestions}
      />
    );
  }
  const isLong = /\n/.test(text) || /^(sql|statement|description)$/.test(String(props.path.at(-1)));
  const Tag = isLong ? "textarea" : "input";
  return (
    <Tag
      {...ariaOf(props)}
      className={styles.input}
      value={text}
      placeholder={asText(props.schema.default)}
      spellCheck={false}
      onChange={(event) => setText(event.target.value)}
    />
  );
}

function checkNumber(text: string, { minimum, maximum }: ControlProps["schema"]): string {
  if (!WHOLE.test(text)) return "Enter a whole number, without separators.";
  if (minimum != null && Number(text) < minimum) return `Enter ${minimum} or more.`;
  return maximum != null && Number(text) > maximum ? `Enter ${maximum} or less.` : "";
}

/** Edit a number or a duration. Other text is written too, so that it stays and is a problem. */
export function AmountControl(props: ControlProps & { isDuration: boolean }) {
  const { schema, value, onChange, isDuration } = props;
  const [text, edit] = useDraft(asText(value));
  const check = (typed: string) => {
    if (!typed) return "";
    if (!isDuration) return checkNumber(typed, schema);
    return DURATION.test(typed) ? "" : "Enter a whole number with a unit: ms, s, m, h or d.";
  };
  const setText = (typed: string) => {
    const entry = typed.trim();
    const next = !isDuration && WHOLE.test(entry) ? Number(entry) : entry || undefined;
    edit(typed, asText(next));
    onChange([], next);
  };
  const error = check(text.trim());
  return (
    <>
      <input
        {...ariaOf({ ...props, isInvalid: props.isInvalid || !!error })}
        className={styles.input}
        inputMode={isDuration ? "text" : "numeric"}
        value={text}
        placeholder={asText(schema.default) || (isDuration ? "Such as 30s, 5m or 2h" : "")}
        onChange={(event) => setText(event.target.value)}
      />
      {error && !props.isInvalid && <small data-tone="danger">{error}</small>}
    </>
  );
}

export function ChoiceControl(props: ControlProps & { choices: readonly string[] }) {
  const { schema, choices, isRequired, onChange } = props;
  const value = asText(props.value);
  // The choices of a template belong to an imported API, and keep their spelling.
  const plain = (choice: string) =>
    schema["x-kind"] === "template"
      ? choice
      : (choiceLabel(String(props.path.at(-1)), choice) ?? choice.replaceAll("_", " "));
  const nameOf = (choice: string) => schema.choiceLabels?.[choice] ?? plain(choice);
  const fallback =
    schema.default == null
      ? nameOf("") || "Not set"
      : `Default (${nameOf(asText(schema.default))})`;
  return (
    <select
      {...ariaOf(props)}
      className={styles.input}
      value={value}
      onChange={(event) => onChange([], event.target.value || undefined)}
    >
      <option value="">{isRequired ? "Choose…" : fallback}</option>
      {[...new Set([...choices, value])].filter(Boolean).map((choice) => (
        <option key={choice} value={choice}>
          {withValue(nameOf(choice), choice)}
        </option>
      ))}
    </select>
  );
}

/** Show a setting's name in the file beside its label, if the two differ. */
export function SettingName({ label, name }: Pick<ControlProps, "label" | "name">) {
  const shown = name && nameBeside(label, name);
  return shown && <code className={styles.name}>{shown}</code>;
}

export function BooleanControl(props: ControlProps) {
  const { label, name, schema, value, onChange, describedBy } = props;
  const fallback = schema.default === true;
  return (
    <label className="checkbox">
      <input
        type="checkbox"
        aria-label={label}
        aria-describedby={describedBy}
        checked={typeof value === "boolean" ? value : fallback}
        onChange={({ target }) =>
          onChange([], target.checked === fallback ? undefined : target.checked)
        }
      />
      <span>
        {label} <SettingName {...{ label, name }} />
      </span>
    </label>
  );
}

/** Choose what an absent key means. Unlike with a checkbox, `false` differs from not being set. */
export function PartialControl(props: ControlProps) {
  const { label, name, value, onChange } = props;
  return (
    <>
      <span className={styles.label} aria-hidden>
        {label}
        <SettingName {...{ label, name }} />
      </span>
      <select
        {...ariaOf(props)}
        className={styles.input}
        value={asText(value)}
        onChange={({ target }) => onChange([], target.value ? target.value === "true" : undefined)}
      >
        <option value="">Not stated</option>
        <option value="false">{choiceLabel("partial", "false")}</option>
        <option value="true">{choiceLabel("partial", "true")}</option>
      </select>
    </>
  );
}

export function ExpressionControl(props: ControlProps & { isTemplate: boolean }) {
  const { schema, isTemplate } = props;
  const [text, setText] = useText(props);
  const { document, shape, isUnreached } = useStepSample(useContext(FormContext).step);
  const readsInput = !schema["x-of-response"];
  const isComputed = isTemplate ? text.includes("${") : !!text.trim();
  return (
    <>
      <ExpressionInput
        attributes={ariaOf(props)}
        value={text}
        onChange={setText}
        isTemplate={isTemplate}
        fields={readsInput ? shape : undefined}
        placeholder={asText(schema.default) || (isTemplate ? "Text, or ${field}" : "Expression")}
      />
      {readsInput && isComputed && !props.isInvalid && (
        <LiveResult
          source={text}
          isTemplate={isTemplate}
          document={document}
          isUnreached={isUnreached}
        />
      )}
    </>
  );
}

const NO_SAMPLE = { documents: [] };

export function ConditionControl({ schema, value, onChange, ...props }: ControlProps) {
  return (
    <ConditionBuilder
      {...props}
      value={asText(value)}
      onChange={(text) => onChange([], text || undefined)}
      sample={schema["x-of-response"] ? NO_SAMPLE : undefined}
    />
  );
}

export function CodeControl(props: ControlProps) {
  const [text, setText] = useText(props);
  return <CodeInput attributes={ariaOf(props)} value={text} onChange={setText} isBlock />;
}

function toYaml(value: unknown): string {
  return value === undefined ? "" : stringify(value, { lineWidth: 0 }).replace(/\n$/, "");
}

/** Edit any value as YAML. Invalid YAML is not written, but stays and is a problem. */
export function YamlControl(props: ControlProps) {
  const stored = toYaml(props.value);
  const [text, edit] = useDraft(stored);
  const [invalid, setInvalid] = useInvalidEntry(props.path);
  const setText = (typed: string) => {
    const { data, error } = parseYaml(typed);
    const next = typed.trim() ? data : undefined;
    if (!error) edit(typed, toYaml(next));
    const message = `${props.label} is not saved. Line ${error?.line}: ${error?.message}`;
    setInvalid(error && { text: typed, message });
    if (!error && toYaml(next) !== stored) props.onChange([], next);
  };
  const error = invalid?.message;
  return (
    <>
      <CodeInput
        attributes={ariaOf({ ...props, isInvalid: props.isInvalid || !!error })}
        value={invalid?.text ?? text}
        onChange={setText}
        placeholder={toYaml(props.schema.default ?? undefined) || "YAML or JSON"}
      />
      {error && <small data-tone="danger">{error}</small>}
    </>
  );
}
