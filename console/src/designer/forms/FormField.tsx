/** A form field, and the controls for lists, maps and objects, whose items are fields again. */

import { Plus, X } from "lucide-react";
import { useContext, useId, useRef, useState } from "react";
import { valueAt } from "@/process/document";
import { Button, IconButton } from "@/ui";
import { isRecord } from "../samples/shape";
import { SchemaPicker } from "../schemas/SchemaPicker";
import type { FieldSchema } from "./components";
import { FormContext } from "./context";
import type { ControlProps } from "./context";
import { changeKey, fits, labelOf, modeFor, modesOf, TEMPLATE } from "./editors";
import type { Editor, KeyPath, OnChange } from "./editors";
import styles from "./forms.module.css";
import { Hint, Prose } from "./Hint";
import { nestedLabel } from "./labels";
import { OutputControl } from "./OutputControl";
import { Picker } from "./Picker";
import { RoutePicker } from "./RoutePicker";
import {
  AmountControl,
  BooleanControl,
  ChoiceControl,
  CodeControl,
  ConditionControl,
  ExpressionControl,
  PartialControl,
  SettingName,
  TextControl,
  useText,
  YamlControl,
} from "./scalars";
import { fieldsOf, unknownFields } from "./sections";
import { TypeRules } from "./types/TypeRules";
import { useDraft } from "./useDraft";

const TEXT_EDITORS: Editor["is"][] = ["text", "expression", "template", "code", "picker", "route"];

function SchemaControl(props: ControlProps) {
  const [name, setName] = useText(props);
  return <SchemaPicker {...props} value={name} onChange={setName} />;
}

function Control({ editor, ...props }: ControlProps & { editor: Editor }) {
  switch (editor.is) {
    case "text":
      return <TextControl {...props} />;
    case "number":
    case "duration":
      return <AmountControl {...props} isDuration={editor.is === "duration"} />;
    case "boolean":
      return props.path.join(".") === "partial" ? (
        <PartialControl {...props} />
      ) : (
        <BooleanControl {...props} />
      );
    case "choice":
      return <ChoiceControl {...props} choices={editor.choices} />;
    case "expression":
    case "template":
      return <ExpressionControl {...props} isTemplate={editor.is === "template"} />;
    case "condition":
      return <ConditionControl {...props} />;
    case "output":
      return <OutputControl {...props} />;
    case "types":
      return <TypeRules {...props} />;
    case "code":
      return <CodeControl {...props} />;
    case "yaml":
      return <YamlControl {...props} />;
    case "picker":
      return <Picker {...props} of={editor.of} />;
    case "route":
      return <RoutePicker {...props} />;
    case "schema":
      return <SchemaControl {...props} />;
    case "list":
      return <ListControl {...props} item={editor.item} hasSteps={editor.hasSteps} />;
    case "map":
      return <MapControl {...props} item={editor.item} hasSteps={editor.hasSteps} />;
    case "object":
      return <ObjectControl {...props} schema={editor.schema} />;
  }
}

/** Return the problems of a field. Those of its items are left to the items' own fields. */
function useProblems(path: KeyPath, editor: Editor, value: unknown): string[] {
  const hasItems = ["list", "map", "object"].includes(editor.is);
  return useContext(FormContext)
    .problems.filter((problem) => {
      if (!path.every((key, at) => String(key) === String(problem.path[at]))) return false;
      const item = problem.path.slice(path.length, path.length + 1);
      return !hasItems || !item.length || valueAt(value, item) === undefined;
    })
    .map((problem) => problem.message);
}

/** Show a field with its label, editor, problems and hint. */
export function FormField({ hideLabel, ...props }: ControlProps & { hideLabel?: boolean }) {
  const { label, name, schema, path, value, isRequired } = props;
  const hintId = useId();
  const modes = modesOf(schema, value);
  // A chosen mode that does not fit the value starts empty, and replaces it only when edited.
  const [chosen, setChosen] = useState<{ label: string; over: string }>();
  const stamp = chosen ? JSON.stringify(value) : "";
  const mode =
    modes.find(
      (each) => each.label === chosen?.label && (chosen.over === stamp || fits(each.editor, value)),
    ) ?? modeFor(modes, value);
  const problems = useProblems(path, mode.editor, value);
  const hint = schema.description;
  // Emptied text is removed only when the focus leaves, so that retyping keeps its place in the file.
  const isEmptied = useRef(false);
  function change(below: KeyPath, next: unknown) {
    // Emptying the field must not switch to another editor while the user is typing.
    if (modes.length > 1 && !chosen) setChosen({ label: mode.label, over: "" });
    isEmptied.current = next === undefined && TEXT_EDITORS.includes(mode.editor.is);
    props.onChange(below, isEmptied.current ? "" : next);
  }
  function removeIfEmptied() {
    if (isEmptied.current && value === "") props.onChange([], undefined);
    isEmptied.current = false;
  }
  return (
    <div
      className={styles.field}
      data-bare={hideLabel || undefined}
      data-setting={name && path.join(".")}
      onBlur={removeIfEmptied}
    >
      {!hideLabel && mode.editor.is !== "boolean" && (
        <span className={styles.label} aria-hidden>
          {label}
          <SettingName {...{ label, name }} />
          {isRequired && <small data-tone={value == null ? "warning" : undefined}>Required</small>}
        </span>
      )}
      {modes.length > 1 && (
        <select
          className={styles.mode}
          aria-label={`Editor for ${label}`}
          value={mode.label}
          onChange={({ target }) => setChosen({ label: target.value, over: JSON.stringify(value) })}
        >
          {modes.map((each) => (
            <option key={each.label}>{each.label}</option>
          ))}
        </select>
      )}
      <Control
        {...props}
        key={mode.label}
        editor={mode.editor}
        value={fits(mode.editor, value) ? value : undefined}
        onChange={change}
        describedBy={hint ? hintId : undefined}
        isInvalid={problems.length > 0}
      />
      {problems.map((message) => (
        <small key={message} data-tone="danger">
          <Prose text={message} />
        </small>
      ))}
      {hint && <Hint id={hintId} text={hint} />}
      {schema.addition}
    </div>
  );
}

/** Edit the fields of an open object that its schema does not declare. */
function OtherFields({ label, schema, path, value, onChange }: ControlProps) {
  const declared = Object.keys(schema.properties ?? {});
  const entries = Object.entries(isRecord(value) ? value : {});
  const others = entries.filter(([key]) => !declared.includes(key));
  const change: OnChange = (below, next) => {
    if (below.length) return onChange(below, next);
    const kept = entries.filter(([key]) => declared.includes(key));
    const all = [...kept, ...Object.entries(isRecord(next) ? next : {})];
    onChange([], all.length ? Object.fromEntries(all) : undefined);
  };
  return (
    <div className={styles.field}>
      <span className={styles.label} aria-hidden>
        Other fields
      </span>
      <MapControl
        {...{ schema, path }}
        label={`Other fields of ${label}`}
        item={TEMPLATE}
        reserved={declared}
        value={others.length ? Object.fromEntries(others) : undefined}
        onChange={change}
      />
    </div>
  );
}

function ObjectControl(props: ControlProps) {
  const { label, schema, path, value, onChange } = props;
  const unknown = schema.isOpen ? [] : unknownFields(value, [schema]);
  // The fields of a template belong to an imported API, and keep their names.
  const toLabel = schema["x-kind"] === "template" ? labelOf : nestedLabel;
  return (
    <div className={styles.nested} role="group" aria-label={label}>
      {[...fieldsOf(schema), ...unknown].map((field) => (
        <FormField
          key={field.key}
          label={field.schema.label ?? toLabel(field.name)}
          name={field.key}
          schema={field.schema}
          path={[...path, field.key]}
          value={valueAt(value, [field.key])}
          onChange={changeKey(value, field.key, onChange)}
          isRequired={field.isRequired && (value != null || schema["x-kind"] === "layout")}
        />
      ))}
      {schema.isOpen && <OtherFields {...props} />}
    </div>
  );
}

function AddButton({ label, onClick }: { label: string; onClick: () => void }) {
  return (
    <Button
      small
      variant="quiet"
      icon={Plus}
      aria-label={`Add to ${label}`}
      data-add
      onClick={onClick}
    >
      Add
    </Button>
  );
}

interface ItemsProps extends ControlProps {
  item: FieldSchema;
  /** Whether the items hold steps, and so are added on the canvas. */
  hasSteps?: boolean;
}

function ListControl({ label, item, hasSteps, path, value, onChange }: ItemsProps) {
  const isList = Array.isArray(value);
  const items: unknown[] = isList ? value : value == null ? [] : [value];
  // The index of an empty last row, which is written once it has a value.
  const [blank, setBlank] = useState(-1);
  const rows = blank === items.length ? [...items, undefined] : items;
  const changeItem =
    (at: number): OnChange =>
    (below, next) => {
      if (at === items.length) setBlank(-1);
      // An emptied item keeps its row until it is removed.
      const kept = next ?? (below.length ? undefined : isRecord(items[at]) ? {} : "");
      if (isList) onChange([at, ...below], kept);
      else
        onChange(
          [],
          at === 0 && items.length && !isRecord(kept) ? kept : [...items.slice(0, at), kept],
        );
    };
  const remove = (at: number) => {
    setBlank(-1);
    if (at < items.length) onChange(items.length > 1 ? [at] : [], undefined);
  };
  return (
    <div className={styles.items} role="group" aria-label={label}>
      {rows.map((each, at) => (
        <div key={at} className={styles.item}>
          <FormField
            label={`${label} ${at + 1}`}
            hideLabel
            schema={item}
            path={isList ? [...path, at] : path}
            value={each}
            onChange={changeItem(at)}
          />
          <IconButton
            small
            icon={X}
            label={`Remove ${label} ${at + 1}${hasSteps ? " and its steps" : ""}`}
            onClick={() => remove(at)}
          />
        </div>
      ))}
      {!hasSteps && <AddButton label={label} onClick={() => setBlank(items.length)} />}
    </div>
  );
}

interface Row {
  id: number;
  key: string;
  /** Whether the row stays although its key has no value. */
  isKept?: boolean;
}

interface KeyProps {
  label: string;
  row: Row;
  hasValue: boolean;
  taken: readonly string[];
  /** The ID of a list of suggested keys. */
  list: string;
  onRename: (key: string) => void;
}

/** Edit a key. One that has a value is renamed when editing ends, and not for every keystroke. */
function KeyInput({ label, row, hasValue, taken, list, onRename }: KeyProps) {
  const [text, edit] = useDraft(row.key);
  const isTaken = (key: string) => key !== row.key && taken.includes(key);
  const commit = () => {
    if (!text) edit(row.key);
    else if (text !== row.key && !isTaken(text)) onRename(text);
  };
  return (
    <>
      <input
        className={`${styles.input} ${styles.key}`}
        aria-label={label}
        aria-invalid={isTaken(text) || undefined}
        placeholder="Name"
        list={list || undefined}
        autoFocus={!row.key}
        spellCheck={false}
        value={text}
        onChange={({ target }) => {
          edit(target.value);
          if (!hasValue && !isTaken(target.value)) onRename(target.value);
        }}
        onBlur={commit}
        onKeyDown={(event) => event.key === "Enter" && commit()}
      />
      {isTaken(text) && <small data-tone="danger">This name is already used.</small>}
    </>
  );
}

interface MapProps extends ItemsProps {
  /** The keys that other controls edit. */
  reserved?: readonly string[];
}

function MapControl(props: MapProps) {
  const { label, schema, item, hasSteps, path, value, onChange, reserved = [] } = props;
  const keys = isRecord(value) ? Object.keys(value) : [];
  const listId = useId();
  const list = schema.suggestions?.length ? listId : "";
  // Rows have their own identity, so that they keep their place and focus when they are renamed.
  const [known, setRows] = useState<Row[]>([]);
  const nextId = Math.max(0, ...known.map(({ id }) => id)) + 1;
  const rows: Row[] = [
    ...known.filter((row) => row.isKept || keys.includes(row.key)),
    ...keys
      .filter((key) => !known.some((row) => row.key === key))
      .map((key, at) => ({ id: nextId + at, key })),
  ];
  const update = (row: Row, key: string) =>
    setRows(rows.map((each) => (each === row ? { id: row.id, key, isKept: !hasSteps } : each)));
  const rename = (row: Row, key: string) => {
    const hasValue = keys.includes(row.key);
    update(row, key);
    if (!hasValue) return;
    const entries = keys.map((each) => [each === row.key ? key : each, valueAt(value, [each])]);
    onChange([], Object.fromEntries(entries));
  };
  const remove = (row: Row) => {
    setRows(rows.filter((each) => each !== row));
    if (keys.includes(row.key)) changeKey(value, row.key, onChange)([], undefined);
  };
  const add = () => setRows([...rows, { id: nextId + keys.length, key: "", isKept: true }]);
  const changeRow =
    (row: Row): OnChange =>
    (below, next) => {
      if (!row.isKept && !below.length) update(row, row.key);
      changeKey(value, row.key, onChange)(below, next);
    };
  return (
    <div className={styles.items} role="group" aria-label={label}>
      {rows.map((row, at) => (
        <div key={row.id} className={styles.item}>
          <div className={styles.entry}>
            <KeyInput
              label={`${label}: name ${at + 1}`}
              {...{ row, list }}
              hasValue={keys.includes(row.key)}
              taken={[...reserved, ...rows.map(({ key }) => key).filter(Boolean)]}
              onRename={(key) => rename(row, key)}
            />
            {row.key && (
              <FormField
                label={`${label}: ${row.key}`}
                hideLabel
                schema={item}
                path={[...path, row.key]}
                value={valueAt(value, [row.key])}
                onChange={changeRow(row)}
              />
            )}
          </div>
          <IconButton
            small
            icon={X}
            label={`Remove ${row.key || "row"}${hasSteps ? " and its steps" : ""}`}
            onClick={() => remove(row)}
          />
        </div>
      ))}
      {!hasSteps && <AddButton label={label} onClick={add} />}
      {list && (
        <datalist id={list}>
          {schema.suggestions?.map((key) => (
            <option key={key} value={key} />
          ))}
        </datalist>
      )}
    </div>
  );
}
