import { Braces, List, Plus, Trash2 } from "lucide-react";
import { useState } from "react";
import { parseJson } from "@/api/json";
import { Button, IconButton, Select, TextArea, TextField } from "@/ui";
import { JsonField } from "@/ui/JsonField";
import { fromFields, labelOf, NUMBER_PATTERN, toFields, withField, withoutField } from "./fields";
import type { DocumentField, Kind } from "./fields";
import styles from "./recovery.module.css";

const FIELDS_MAX = 100;
export const KINDS: { value: Kind; label: string }[] = [
  { value: "text", label: "Text" },
  { value: "number", label: "Number" },
  { value: "boolean", label: "True or false" },
  { value: "null", label: "No value" },
  { value: "list", label: "Empty list" },
  { value: "object", label: "Empty object" },
];

/** A document while it is edited: its fields, or its JSON text. */
export type Draft = DocumentField[] | string;

export function draftOf(value: unknown): Draft {
  const fields = toFields(value);
  return fields.length > FIELDS_MAX ? JSON.stringify(value, null, 2) : fields;
}

/** Return the edited value, or undefined while the draft is invalid. */
export function valueOf(draft: Draft): unknown {
  const isNumber = new RegExp(`^${NUMBER_PATTERN}$`);
  if (typeof draft !== "string") {
    const isValid = draft.every(({ kind, text }) => kind !== "number" || isNumber.test(text));
    return isValid ? fromFields(draft) : undefined;
  }
  try {
    return parseJson(draft);
  } catch {
    return undefined;
  }
}

/** Edit a document field by field, or as JSON. */
export function DocumentEditor(props: { draft: Draft; onChange: (draft: Draft) => void }) {
  const { draft, onChange } = props;
  const value = valueOf(draft);
  const invalid = value === undefined ? "Correct the invalid value first." : undefined;
  if (typeof draft === "string") {
    const isLong = !invalid && typeof draftOf(value) === "string";
    return (
      <>
        <JsonField label="Document" rows={12} required value={draft} onChange={onChange} />
        <div>
          <Button
            small
            icon={List}
            disabledReason={isLong ? `The document has more than ${FIELDS_MAX} fields.` : invalid}
            onClick={() => onChange(draftOf(value))}
          >
            Edit as fields
          </Button>
        </div>
      </>
    );
  }
  return (
    <>
      <div className={styles.fields} role="group" aria-label="Fields of the document">
        {draft.map((field) => (
          <FieldRow
            key={JSON.stringify(field.path)}
            field={field}
            onChange={(changed) => onChange(draft.map((each) => (each === field ? changed : each)))}
            onRemove={() => onChange(withoutField(draft, field))}
          />
        ))}
      </div>
      <div className={styles.tools}>
        <AddField fields={draft} onChange={onChange} />
        <Button
          variant="quiet"
          icon={Braces}
          disabledReason={invalid}
          onClick={() => onChange(JSON.stringify(value, null, 2))}
        >
          Edit as JSON
        </Button>
      </div>
    </>
  );
}

interface RowProps {
  field: DocumentField;
  onChange: (field: DocumentField) => void;
  onRemove: () => void;
}

function FieldRow({ field, onChange, onRemove }: RowProps) {
  const label = labelOf(field.path);
  // A single-line input would drop the line breaks.
  const [isMultiline] = useState(/[\r\n]/.test(field.text));
  const control = {
    label,
    hideLabel: true,
    value: field.text,
    onChange: (text: string) => onChange({ ...field, text }),
  };
  const controls = {
    text: isMultiline ? <TextArea {...control} rows={3} /> : <TextField {...control} />,
    number: (
      <TextField
        {...control}
        required
        inputMode="decimal"
        pattern={NUMBER_PATTERN}
        error={
          valueOf([{ ...field, path: [] }]) === undefined ? "Type a number, such as 12.5." : ""
        }
      />
    ),
    boolean: (
      <Select {...control} value={String(field.text === "true")} options={["true", "false"]} />
    ),
    null: (
      <TextField
        {...control}
        value=""
        placeholder="No value"
        onChange={(text) => onChange({ ...field, kind: "text", text })}
      />
    ),
    list: <span />,
    object: <span />,
  };
  return (
    <div className={styles.field}>
      <code aria-hidden>{label}</code>
      {controls[field.kind]}
      <Select
        label={`Type of ${label}`}
        hideLabel
        value={field.kind}
        options={KINDS}
        onChange={(kind) => onChange({ ...field, kind: kind as Kind })}
      />
      {field.path.length > 0 && (
        <IconButton label={`Remove ${label}`} icon={Trash2} onClick={onRemove} />
      )}
    </div>
  );
}

function AddField(props: { fields: DocumentField[]; onChange: (fields: DocumentField[]) => void }) {
  const [name, setName] = useState("");
  const [error, setError] = useState("");
  function add() {
    const added = withField(props.fields, name);
    if (typeof added === "string") return setError(added);
    props.onChange(added);
    setName("");
    setError("");
  }
  return (
    <>
      <TextField
        label="Name of a new field"
        hideLabel
        placeholder="New field, such as customer.email"
        value={name}
        error={error}
        onChange={setName}
        onKeyDown={(event) => {
          if (event.key !== "Enter") return;
          event.preventDefault();
          add();
        }}
      />
      <Button icon={Plus} onClick={add}>
        Add field
      </Button>
    </>
  );
}
