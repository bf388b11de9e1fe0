import { Plus, Trash2, Waypoints } from "lucide-react";
import { useState } from "react";
import type { Fields, KeyPath } from "@/process/document";
import { withValue } from "@/process/edit";
import { uniqueId } from "@/process/stepEdits";
import { Button, Card, Checkbox, Notice, Select } from "@/ui";
import { capitalize } from "@/ui/format";
import type { FieldSchema } from "../forms/components";
import type { OnChange } from "../forms/editors";
import { fieldsOf, unknownFields } from "../forms/sections";
import { isRecord } from "../samples/shape";
import { NameInput } from "./NameInput";
import { asFields, linesOf, OWN_IDS, readRules, withRules } from "./rules";
import type { Rule } from "./rules";
import { RuleTable } from "./RuleTable";
import { Settings } from "./Settings";
import styles from "./sync.module.css";
import { SyncMapper } from "./SyncMapper";
import { useSide } from "./useSide";
import type { Side } from "./useSide";

const NESTED: Record<string, FieldSchema> = {
  id: { type: "string", label: "Field with a line’s own ID", default: "id" },
  omits_empty: { type: "boolean", label: "A record without lines lacks the field" },
  objects: { type: "boolean", label: "A line with only the field “value” is an object" },
  remove: { label: "Values that remove a line", additionalProperties: {} },
};
const STORED_IN: Record<string, string> = { sql: "In a table of their own" };

interface Props {
  sides: Record<"source" | "target", Side>;
  recordNames: readonly string[];
  isTwoWay: boolean;
  path: KeyPath;
  value: Fields;
  onChange: OnChange;
}

function isStored(place: unknown): boolean {
  return isRecord(place) && !("field" in place);
}

/** Describe the lines of one side like a side of their own, for the mapper. */
function useLines(parent: Side, place: unknown): Side {
  const { table, key } = asFields(place);
  const stored = useSide(parent.connection, table ? { table, key } : {});
  if (isStored(place)) return { ...stored, error: stored.names.length ? null : stored.error };
  const samples = linesOf(parent.samples, String(asFields(place).field ?? place ?? ""));
  const names = [...new Set(samples.flatMap(Object.keys))];
  return { ...parent, value: {}, key: [], names, samples, isLoading: false };
}

function Place(props: {
  parent: Side;
  lines: Side;
  path: KeyPath;
  place: unknown;
  onChange: OnChange;
}) {
  const { parent, lines, path, place, onChange } = props;
  const schema = parent.childSchema;
  const kind = (
    <Select
      label="Where the lines are"
      value={isStored(place) ? "stored" : "nested"}
      options={[
        { value: "nested", label: "In a field of the record" },
        ...(schema || isStored(place)
          ? [
              {
                value: "stored",
                label: STORED_IN[parent.connector ?? ""] ?? "At a path of their own",
              },
            ]
          : []),
      ]}
      onChange={(next) => onChange([], next === "stored" ? {} : "")}
    />
  );
  if (!isStored(place)) {
    const value = isRecord(place) ? place : { field: place ?? "" };
    const change: OnChange = (below, next) => {
      // Without `field`, the map would describe lines that are stored elsewhere.
      const all = { field: "", ...asFields(withValue(value, below, next)) };
      onChange([], Object.keys(all).length > 1 ? all : all.field);
    };
    const field = { type: "string", label: "Field with the list", suggestions: parent.names };
    const form = { path, value, onChange: change };
    return (
      <>
        {kind}
        <Settings fields={{ field }} required={["field"]} {...form} />
        <Settings title="More settings" fields={NESTED} {...form} />
      </>
    );
  }
  const value = asFields(place);
  const suggestions: Record<string, string[]> = { table: parent.tables, parent: lines.names };
  const main: Record<string, FieldSchema> = {};
  const more: Record<string, FieldSchema> = {};
  for (const each of schema ? [...fieldsOf(schema), ...unknownFields(value, [schema])] : []) {
    // Most lines have one column for their parent, which needs no list editor.
    const isColumn = each.name === "parent" && !Array.isArray(value.parent);
    const own = isColumn ? { type: "string", description: each.schema.description } : each.schema;
    const field = { ...own, "x-of-response": true, suggestions: suggestions[each.name] };
    (each.isRequired || ["item", "by"].includes(each.name) ? main : more)[each.key] = field;
  }
  const form = { path, value, onChange };
  return (
    <>
      {kind}
      <Settings fields={main} required={schema?.required} {...form} />
      <Settings title="More settings" fields={more} {...form} />
    </>
  );
}

function Child({
  name,
  sides,
  recordNames,
  isTwoWay,
  path,
  value,
  onChange,
}: Props & { name: string }) {
  const lines = {
    source: useLines(sides.source, value.source),
    target: useLines(sides.target, value.target),
  };
  const rules = readRules(value);
  const [isMapping, setMapping] = useState(false);
  const setRules = (next: Rule[]) => onChange([], withRules(value, next));
  return (
    <>
      <div className={styles.columns}>
        {(["source", "target"] as const).map((side) => (
          <div
            key={side}
            className="stack"
            role="group"
            aria-label={`${capitalize(side)} of ${name}`}
          >
            <strong>{[capitalize(side), sides[side].connection].filter(Boolean).join(": ")}</strong>
            <Place
              parent={sides[side]}
              lines={lines[side]}
              path={[...path, side]}
              place={value[side]}
              onChange={(below, next) => onChange([side, ...below], next)}
            />
          </div>
        ))}
      </div>
      <RuleTable
        {...{ rules, path, recordNames }}
        owner={String(value.owner ?? (isTwoWay ? "both" : "source"))}
        onChange={setRules}
      />
      {rules.length > 0 && !value.match && (
        <Notice tone="warning">Choose the fields that identify a line within its record.</Notice>
      )}
      <div className="row spread">
        <Button
          icon={Waypoints}
          busy={lines.source.isLoading || lines.target.isLoading}
          onClick={() => setMapping(true)}
        >
          Map the fields of {name}
        </Button>
        {!isRecord(value.match) && (
          <Checkbox
            label="No field identifies a line, and each side assigns its own IDs"
            checked={value.match === OWN_IDS}
            onChange={(isOn) => onChange(["match"], isOn ? OWN_IDS : undefined)}
          />
        )}
      </div>
      <Select
        label="Who adds and removes lines"
        value={String(value.owner ?? "")}
        options={[
          { value: "", label: isTwoWay ? "Default (both sides)" : "Default (source)" },
          { value: "source", label: "Source" },
          { value: "target", label: "Target" },
          { value: "both", label: "Both sides" },
        ]}
        onChange={(next) => onChange(["owner"], next || undefined)}
      />
      {isMapping && (
        <SyncMapper
          {...{ name, rules, ...lines }}
          onApply={setRules}
          onClose={() => setMapping(false)}
        />
      )}
    </>
  );
}

/** Edit the `children` of a record type, which `value` holds. */
export function Children({ value, path, onChange, ...context }: Props) {
  const names = Object.keys(value);
  const replace = (entries: [string, unknown][]) =>
    onChange([], entries.length ? Object.fromEntries(entries) : undefined);
  const add = (
    <Button
      icon={Plus}
      onClick={() => onChange([uniqueId("lines", new Set(names))], { source: "", target: "" })}
    >
      Add a list
    </Button>
  );
  return (
    <Card title="Lines and other lists" actions={add}>
      <div className="stack">
        <p className="muted">
          Order lines, tags and addresses are synchronized with their record, line by line.
        </p>
        {Object.entries(value).map(([name, child], index, all) => (
          <div
            key={`${index} of ${all.length}`}
            className={`stack ${styles.child}`}
            role="group"
            aria-label={`List ${name}`}
          >
            <div className="row spread">
              <NameInput
                label="Name of this list"
                name={name}
                taken={names}
                onRename={(to) => replace(all.with(index, [to, child]))}
              />
              <Button icon={Trash2} onClick={() => replace(all.toSpliced(index, 1))}>
                Remove {name}
              </Button>
            </div>
            <Child
              {...{ ...context, name }}
              path={[...path, name]}
              value={asFields(child)}
              onChange={(below, next) => onChange([name, ...below], next)}
            />
          </div>
        ))}
      </div>
    </Card>
  );
}
