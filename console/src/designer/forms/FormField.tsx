import { Plug } from "lucide-react";
import { useContext, useId, useRef, useState } from "react";
import { valueAt } from "@/process/document";
import { Button } from "@/ui";
import { ListControl, MapControl, ObjectControl } from "./collections";
import { EditConnectionsContext, FormContext } from "./context";
import type { ControlProps } from "./context";
import { fits, modesOf } from "./editors";
import type { Editor, KeyPath } from "./editors";
import styles from "./forms.module.css";
import { Hint, Prose } from "./Hint";
import { Picker } from "./Picker";
import {
  AmountControl,
  BooleanControl,
  ChoiceControl,
  CodeControl,
  ExpressionControl,
  TextControl,
  YamlControl,
} from "./scalars";

const TEXT_EDITORS: Editor["is"][] = ["text", "expression", "template", "code", "picker"];

function Control({ editor, ...props }: ControlProps & { editor: Editor }) {
  switch (editor.is) {
    case "text":
      return <TextControl {...props} />;
    case "number":
    case "duration":
      return <AmountControl {...props} isDuration={editor.is === "duration"} />;
    case "boolean":
      return <BooleanControl {...props} />;
    case "choice":
      return <ChoiceControl {...props} choices={editor.choices} />;
    case "expression":
    case "template":
      return <ExpressionControl {...props} isTemplate={editor.is === "template"} />;
    case "code":
      return <CodeControl {...props} />;
    case "yaml":
      return <YamlControl {...props} />;
    case "picker":
      return <Picker {...props} of={editor.of} />;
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
  const { label, schema, path, value, isRequired } = props;
  const hintId = useId();
  const modes = modesOf(schema, value);
  // A chosen mode that does not fit the value starts empty, and replaces it only when edited.
  const [chosen, setChosen] = useState<{ label: string; over: string }>();
  const stamp = chosen ? JSON.stringify(value) : "";
  const mode =
    modes.find(
      (each) => each.label === chosen?.label && (chosen.over === stamp || fits(each.editor, value)),
    ) ?? modes.find((each) => fits(each.editor, value))!;
  const problems = useProblems(path, mode.editor, value);
  const hint = schema.description;
  const editConnections = useContext(EditConnectionsContext);
  const isConnection = mode.editor.is === "picker" && mode.editor.of === "connection";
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
    <div className={styles.field} data-bare={hideLabel || undefined} onBlur={removeIfEmptied}>
      {!hideLabel && mode.editor.is !== "boolean" && (
        <span className={styles.label} aria-hidden>
          {label}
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
      {isConnection && editConnections && (
        <div className="row">
          <Button small icon={Plug} onClick={editConnections}>
            Add or edit connections
          </Button>
        </div>
      )}
    </div>
  );
}
