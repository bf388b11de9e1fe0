import { useId } from "react";
import type { ComponentProps, ReactNode } from "react";

interface Labelled {
  label: string;
  hideLabel?: boolean;
  /** Shown beside the label, but not a part of the control's name. */
  aside?: ReactNode;
  hint?: ReactNode;
  error?: string;
}

type Control<Tag extends "input" | "textarea" | "select"> = Labelled &
  Omit<ComponentProps<Tag>, "value" | "onChange"> & {
    value: string;
    onChange: (value: string) => void;
  };

interface Attributes {
  id: string;
  "aria-describedby"?: string;
  "aria-invalid"?: boolean;
}

/** Label a control, and show its hint or error below it. */
export function Field(props: Labelled & { children: (attributes: Attributes) => ReactNode }) {
  const { label, hideLabel, aside, hint, error, children } = props;
  const id = useId();
  const note = error || hint;
  const caption = (
    <label htmlFor={id} className={hideLabel ? "visually-hidden" : undefined}>
      {label}
    </label>
  );
  return (
    <div className="field">
      {aside ? (
        <div className="field-caption">
          {caption}
          {aside}
        </div>
      ) : (
        caption
      )}
      {children({
        id,
        "aria-describedby": note ? `${id}-note` : undefined,
        "aria-invalid": error ? true : undefined,
      })}
      {note && (
        <small id={`${id}-note`} data-tone={error ? "danger" : undefined}>
          {note}
        </small>
      )}
    </div>
  );
}

export function TextField(props: Control<"input">) {
  const { label, hideLabel, aside, hint, error, onChange, ...rest } = props;
  return (
    <Field {...{ label, hideLabel, aside, hint, error }}>
      {(attributes) => (
        <input {...attributes} {...rest} onChange={(event) => onChange(event.target.value)} />
      )}
    </Field>
  );
}

export function TextArea(props: Control<"textarea">) {
  const { label, hideLabel, aside, hint, error, onChange, ...rest } = props;
  return (
    <Field {...{ label, hideLabel, aside, hint, error }}>
      {(attributes) => (
        <textarea {...attributes} {...rest} onChange={(event) => onChange(event.target.value)} />
      )}
    </Field>
  );
}

type Option = string | { value: string; label: string; disabled?: boolean };

export function Select(props: Control<"select"> & { options: readonly Option[] }) {
  const { label, hideLabel, aside, hint, error, onChange, options, ...rest } = props;
  return (
    <Field {...{ label, hideLabel, aside, hint, error }}>
      {(attributes) => (
        <select {...attributes} {...rest} onChange={(event) => onChange(event.target.value)}>
          {options
            .map((option) =>
              typeof option === "string" ? { value: option, label: option } : option,
            )
            .map((option) => (
              <option key={option.value} value={option.value} disabled={option.disabled}>
                {option.label}
              </option>
            ))}
        </select>
      )}
    </Field>
  );
}

interface CheckboxProps {
  label: string;
  checked: boolean;
  onChange: (checked: boolean) => void;
}

export function Checkbox({ label, checked, onChange }: CheckboxProps) {
  return (
    <label className="checkbox">
      <input
        type="checkbox"
        checked={checked}
        onChange={(event) => onChange(event.target.checked)}
      />
      {label}
    </label>
  );
}
