import { Trash2, Unlink } from "lucide-react";
import { useState } from "react";
import type { Fields } from "@/process/document";
import { Badge, Button, Checkbox, IconButton, Select, TextField } from "@/ui";
import { ExpressionInput } from "../expressions/ExpressionInput";
import { LiveResult } from "../expressions/LiveResult";
import { pathKey } from "../expressions/paths";
import type { Path } from "../expressions/paths";
import type { SampleDocument } from "../samples/SampleProvider";
import { findField, updateField } from "../samples/shape";
import type { Shape, ValueType } from "../samples/shape";
import { clearField, expressionAt, removeField, typeToEnforce } from "./edits";
import { contextAt } from "./iteration";
import styles from "./mapper.module.css";
import { isMapped, SINGLE, sumOf } from "./mapping";
import type { Target } from "./mapping";
import { MenuButton } from "./MenuButton";
import { operand, withNull, withoutNull } from "./recipes/patterns";
import { dateTypeOf } from "./recipes/recipe";
import { RecipeEditor } from "./recipes/RecipeEditor";
import { columnMisfit } from "./results";

/** The choices of a field's type, with the kind of value that each has in a document. */
const TYPES: Record<string, ValueType> = {
  any: "any",
  string: "string",
  number: "number",
  integer: "number",
  boolean: "boolean",
  date: "string",
  timestamp: "string",
  object: "object",
};
const FUNCTIONS: Record<string, (value: string, name: string) => string> = {
  "Convert to string": (value) => `$string(${value})`,
  "Upper case": (value) => `$uppercase(${value})`,
  "Lower case": (value) => `$lowercase(${value})`,
  "Trim spaces": (value) => `$trim(${value})`,
  "Fail if missing": (value, name) => `$require(${value}, ${JSON.stringify(`${name} is missing`)})`,
  "First of list": (value) => `(${value})[0]`,
  "Count list": (value) => `$count(${value})`,
  "Sum list": sumOf,
  "Join list": (value) => `$join(${value}, ", ")`,
};

interface Props {
  root: Target;
  path: Path;
  sources: Shape;
  document: SampleDocument | undefined;
  documents: readonly SampleDocument[];
  /** Whether the field was just added, and so needs a name. */
  isNew: boolean;
  /** Whether the root has a key, by which rows are combined into documents. */
  addsCombine: boolean;
  isFieldsOnly?: boolean;
  /** The step that takes the output. */
  consumer?: Fields;
  onChange: (root: Target, selected: Path, group?: string) => void;
}

function NameField({ root, path, isNew, onChange }: Props) {
  const name = path.at(-1)!;
  const [rejected, setRejected] = useState<{ text: string; over: string }>();
  const text = rejected?.over === name ? rejected.text : name;
  const rename = (typed: string) => {
    const renamed = [...path.slice(0, -1), typed];
    if (!typed || findField(root, renamed)) return setRejected({ text: typed, over: name });
    setRejected(undefined);
    onChange(
      updateField(root, path, (field) => ({ ...field, name: typed })),
      renamed,
      "rename",
    );
  };
  return (
    <TextField
      label="Name"
      value={text}
      error={text === name ? undefined : text ? "This name is already used." : "Enter a name."}
      autoFocus={isNew}
      spellCheck={false}
      onFocus={({ target }) => isNew && target.select()}
      onBlur={() => setRejected(undefined)}
      onChange={rename}
    />
  );
}

/** Edit the name, type and expression of the selected target field. */
export function TargetEditor(props: Props) {
  const { root, path, sources, document, onChange } = props;
  const field = findField(root, path)!;
  const context = contextAt(root, path);
  const isContainer = field.children.length > 0;
  const label = !isContainer
    ? "Expression"
    : field.isList
      ? "For each item of"
      : "Read fields from";
  const update = (change: Partial<Target>, group?: string) =>
    onChange(
      updateField(root, path, (each) => ({ ...each, ...change })),
      path,
      group,
    );
  const functions = Object.entries(FUNCTIONS).map(([name, wrap]) => {
    const isList = field.isList && !name.endsWith(" list");
    // A written `?? null` stays outermost, where the forms recognize it.
    const value = withoutNull(field.expression);
    const wrapped = isList
      ? `${operand(value)}.(${wrap("$", field.name)})`
      : wrap(value, field.name);
    const expression = value === field.expression ? wrapped : withNull(wrapped);
    return [name, () => setExpression(expression, undefined, isList)] as const;
  });
  const source = expressionAt(root, path);
  const guard = field.enforced === SINGLE ? SINGLE : undefined;
  const declared = typeToEnforce(root, field);
  // An expression from the YAML is not converted until the user chooses a type.
  const type = (!guard && field.enforced) || (declared && isMapped(field) ? "any" : field.type);
  const enforced = field.enforced ?? (isMapped(field) ? undefined : declared);
  /** Let the type follow the Date form, unless the user or the target has chosen another. */
  function setExpression(expression: string, group?: string, isList = field.isList) {
    const [before, after] = [dateTypeOf(field.expression), dateTypeOf(expression)];
    const isOpen = [undefined, SINGLE, "string", before].includes(enforced);
    const follows = before !== after && isOpen && !field.columnType && !root.schema;
    update({ expression, isList, enforced: follows ? (after ?? guard) : enforced }, group);
  }
  const setType = (name: string) =>
    update({ type: TYPES[name] ?? "any", enforced: /any|object/.test(name) ? guard : name });
  const hasKey = root.nest && (path.length ? field.isList : props.addsCombine);
  return (
    <section className={styles.editor} aria-label="Selected field">
      <div className="row spread">
        <h3 className="truncate">{path.join(".") || "Output"}</h3>
        <span className="row">
          {field.isRequired && (
            <Badge tone={isMapped(field) ? "success" : "warning"}>Required</Badge>
          )}
          {path.length > 0 && (
            <IconButton
              small
              icon={Trash2}
              label="Remove field"
              onClick={() => onChange(removeField(root, path), path.slice(0, -1))}
            />
          )}
        </span>
      </div>
      {field.description && <small>{field.description}</small>}
      {path.length > 0 && (
        <div className={styles.identity}>
          <NameField {...props} />
          {!props.isFieldsOnly && (
            <Select
              label="Type"
              value={type}
              options={isContainer ? ["object"] : [...new Set([...Object.keys(TYPES), type])]}
              onChange={setType}
            />
          )}
          <Checkbox label="List" checked={field.isList} onChange={(isList) => update({ isList })} />
        </div>
      )}
      {hasKey && (
        <div key={`key ${pathKey(path)}`} className="field" data-expression>
          <label aria-hidden>Group by</label>
          <ExpressionInput
            attributes={{ "aria-label": "Group by" }}
            value={field.groupBy ?? field.proposedKey ?? ""}
            onChange={(groupBy) => update({ groupBy }, `key ${pathKey(path)}`)}
            fields={sources}
            placeholder={path.length ? "One item per row" : "One document for all rows"}
          />
          <small>Rows with the same key become one {path.length ? "item" : "document"}.</small>
        </div>
      )}
      {!(root.nest && isContainer && !field.expression) && (
        <div key={pathKey(path)} className="field" data-expression>
          <label aria-hidden>{label}</label>
          <ExpressionInput
            attributes={{ "aria-label": label }}
            value={field.expression}
            onChange={(expression) => setExpression(expression, pathKey(path))}
            fields={sources}
            context={context}
            placeholder={
              isContainer ? "Optional source field" : 'A field, a $function or a "constant"'
            }
          />
          {source && !isContainer && (
            <LiveResult
              source={source}
              document={document}
              findMisfit={(value) => columnMisfit(field, value, props.consumer)}
            />
          )}
          {!!context?.length && (
            <small>
              Evaluated for each item of <code>{context.join(".")}</code>. <code>$$</code> is the
              whole input.
            </small>
          )}
        </div>
      )}
      {!isContainer && path.length > 0 && (
        <RecipeEditor
          key={`forms ${pathKey(path)}`}
          field={field}
          scope={{ fields: sources, context }}
          documents={props.documents}
          onChange={(expression) => setExpression(expression, `forms ${pathKey(path)}`)}
        />
      )}
      <div className="row">
        {!isContainer && isMapped(field) && (
          <MenuButton label="Apply function" items={Object.fromEntries(functions)} />
        )}
        {(isMapped(field) || field.expression) && (
          <Button small icon={Unlink} onClick={() => update(clearField(field))}>
            Disconnect
          </Button>
        )}
      </div>
    </section>
  );
}
