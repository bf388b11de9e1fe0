import { useState } from "react";
import type { KeyPath } from "@/process/document";
import { ErrorNotice } from "@/ui";
import { plural } from "@/ui/format";
import type { FieldSchema } from "../forms/components";
import type { OnChange } from "../forms/editors";
import { PAGING_LABELS } from "../forms/refinements";
import { fieldsOf, unknownFields } from "../forms/sections";
import { withProfileDefault } from "./profileDefaults";
import { RecordTypeFields } from "./RecordTypeFields";
import { Settings } from "./Settings";
import { useRestDefaults } from "./useRestDefaults";
import { isCreateSwitch } from "./useSide";
import type { Side } from "./useSide";

const essential = (label: string) => ({ label, isProminent: true });
const COMMON: Record<string, FieldSchema> = {
  when: { label: "Only records for which", "x-kind": "expression" },
  on_create: {
    label: "Further values of a new record",
    "x-kind": "mapping",
    description:
      'Computed from the other side’s record, and never updated. Put a fixed text in quotes: `"open"`.',
  },
  write_only: {
    label: "Fields that are not read back",
    "x-kind": "texts",
    description:
      "Further values or deletion marks that the application never shows as written, such as a password.",
  },
  steps: { isHidden: true },
};

function wordingOf({ connector, tables, names, value }: Side): Record<string, FieldSchema> {
  if (connector === "sql")
    return {
      table: { suggestions: tables, description: undefined },
      key: {
        ...essential("Key columns"),
        suggestions: names,
        description: "By default, the primary key.",
      },
      changed: { ...essential("Column that shows a change"), suggestions: names },
    };
  if (connector !== "http") return {};
  return {
    list: { label: "Path of the list", description: "For example, `/customers`." },
    by: {
      label: "Paging",
      choiceLabels: { ...PAGING_LABELS, none: PAGING_LABELS[""] },
      description: undefined,
    },
    item: essential("Path of one record"),
    items: { ...essential("Items of a page"), description: undefined },
    wrap: { ...essential("Field around one record"), description: undefined },
    next: { label: "Next cursor or URL", isProminent: /next|cursor/.test(String(value.by)) },
    parameter: { label: "Paging parameter", isProminent: value.by === "cursor" },
  };
}

/** Edit the settings that a side's connector declares, the essential ones first. */
export function SideForm({ side, ...form }: { side: Side; path: KeyPath; onChange: OnChange }) {
  const { schema, value, connection, connector } = side;
  // Opening a side that is already set up must not change it.
  const [isNew] = useState(!value.list);
  const isDetected = isNew && connector === "http" && !value.record;
  const detection = useRestDefaults(isDetected ? connection : "", value, form.onChange);
  if (!schema) {
    const problem = `A sync cannot use ${connection}. Choose another type of connection.`;
    return <p className="muted">{connector ? problem : "Choose a connection first."}</p>;
  }
  const all = { ...schema, properties: { ...schema.properties, ...COMMON } };
  const wording = wordingOf(side);
  const main: Record<string, FieldSchema> = {};
  const more: Record<string, FieldSchema> = {};
  for (const each of [...fieldsOf(all), ...unknownFields(value, [all])]) {
    if (isCreateSwitch(each.key, value[each.key])) continue;
    if (side.recordType && ["record", "params"].includes(each.key)) continue;
    // A side's expressions never read the step's input.
    const field = { ...each.schema, "x-of-response": true, ...wording[each.name] };
    const section = !side.recordType && (each.isRequired || field.isProminent) ? main : more;
    section[each.key] = withProfileDefault(field, side.recordType?.settings?.[each.key]);
  }
  return (
    <>
      <RecordTypeFields side={side} onChange={form.onChange} />
      <Settings fields={main} required={schema.required} value={value} {...form} />
      <Settings title="More settings" fields={more} value={value} {...form} />
      <ErrorNotice
        error={side.error ?? (side.names.length ? null : detection.error)}
        retry={side.retry}
      />
      <small role="status">
        {side.isLoading || detection.isLoading
          ? "Reading…"
          : side.names.length > 0 && `Found ${plural(side.names.length, "field")}.`}
      </small>
    </>
  );
}
