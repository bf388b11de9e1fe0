import { useImported } from "@/designer/forms/components";
import { profilePath } from "@/pages/connections/applications/profiles";
import type { Application } from "@/pages/connections/applications/profiles";
import { valueAt } from "@/process/document";
import { Select, TextField } from "@/ui";
import { accepts, originOf, unsentFields, writableFields } from "./applicationTarget";
import type { Origin, Target, TargetField } from "./applicationTarget";
import type { OwnData } from "./ownData";

const CREATE = ".create";
const FIXED = "fixed";
/** Separates the names of the user's fields from the other options. */
const FIELD = "field:";

export function canCreate({ operations }: Application): boolean {
  return operations.some(({ name }) => name.endsWith(CREATE));
}

interface Props {
  environment: string;
  application: Application;
  profile: string;
  own?: OwnData;
  target?: Target;
  onChange: (target?: Target) => void;
}

/** Choose the record type that a template creates, and a value for each of its fields. */
export function TargetRecords({ environment, application, profile, own, target, onChange }: Props) {
  const imported = useImported(environment, { [profilePath(application.name)]: profile });
  const steps = (imported?.items ?? []).filter(
    ({ type }) => type.startsWith(`${application.name}.`) && type.endsWith(CREATE),
  );
  function choose(type: string) {
    const step = steps.find((each) => each.type === type);
    if (!step) return onChange(undefined);
    const settings = [valueAt(step.fields, ["required"])].flat();
    const required = Object.keys(step.inputs ?? {}).filter((name) => settings.includes(name));
    onChange({
      type,
      title: `${step.title.replace(/^Create /, "")} in ${application.title}`,
      isIdempotent: step.effect !== "once",
      fields: writableFields(valueAt(step.inputs, ["values"])),
      parameters: Object.fromEntries(required.map((name) => [name, ""])),
      chosen: {},
    });
  }
  return (
    <>
      <Select
        label="Records"
        hint="One record is created for each key, even if it arrives again. No record is updated."
        value={target?.type ?? ""}
        onChange={choose}
        options={[
          { value: "", label: "Choose…" },
          ...steps.map(({ type, title }) => ({ value: type, label: title })),
        ]}
      />
      {target &&
        Object.entries(target.parameters).map(([name, value]) => (
          <TextField
            key={name}
            label={name}
            value={value}
            onChange={(text) =>
              onChange({ ...target, parameters: { ...target.parameters, [name]: text } })
            }
          />
        ))}
      {target && !own && <p className="muted">Choose your data above to fill the fields.</p>}
      {target && own && <TargetFields {...{ own, target, onChange }} />}
    </>
  );
}

function TargetFields(props: Required<Pick<Props, "own" | "target" | "onChange">>) {
  const { own, target, onChange } = props;
  const unsent = unsentFields(target, own);
  function control(to: TargetField) {
    const origin = originOf(target, own, to);
    const set = (next: Origin | null) =>
      onChange({ ...target, chosen: { ...target.chosen, [to.name]: next } });
    return (
      <div key={to.name} className="stack">
        <Select
          label={to.isRequired ? `${to.name} (required)` : to.name}
          value={!origin ? "" : "fixed" in origin ? FIXED : FIELD + origin.field}
          onChange={(value) =>
            set(
              value === FIXED ? { fixed: "" } : value ? { field: value.slice(FIELD.length) } : null,
            )
          }
          options={[
            { value: "", label: to.isRequired ? "Choose…" : "None: do not write it" },
            ...own.fields
              .filter((field) => accepts(to, field))
              .map(({ name }) => ({ value: FIELD + name, label: name })),
            ...(accepts(to, { name: FIXED, type: "string" })
              ? [{ value: FIXED, label: "A fixed value…" }]
              : []),
          ]}
        />
        {origin && "fixed" in origin && (
          <TextField
            label={`Value of ${to.name}`}
            value={origin.fixed}
            onChange={(fixed) => set({ fixed })}
          />
        )}
      </div>
    );
  }
  return (
    <>
      <p role="status">
        {unsent.length
          ? `These fields of ${own.source} are not sent: ${unsent.join(", ")}.`
          : `Every field of ${own.source} is sent.`}
      </p>
      <div className="columns">{target.fields.map(control)}</div>
    </>
  );
}
