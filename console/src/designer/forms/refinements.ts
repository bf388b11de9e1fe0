/** Adapt a spec's fields to a form: plain labels, no fields that do not apply, and no YAML. */

import type { Fields } from "@/process/document";
import { applies as isCalledFor } from "./applicability";
import type { Component, FieldSchema } from "./components";
import { FORMAT_LABELS, layoutSchema } from "./files/formats";
import { fieldLabel } from "./labels";
import { DURATION, INTEGER, objectOf, TEXT } from "./schemas";

/** What to add to each field's schema, by the field's name. */
export type FieldChanges = Record<string, FieldSchema | undefined>;

export const PAGING_LABELS = {
  "": "Only one page",
  link: "Link header",
  next: "URL in the response",
  cursor: "Cursor in the response",
  page: "Page number",
  offset: "Offset",
};
const STORED_ROWS_LABELS = {
  each: "One document each, or a list in a field",
  all: "A list of all records",
  one: "Exactly one record; fail if there is none",
  one_or_null: "One record, or null if there is none",
};
const RATE = { limit: INTEGER, per: DURATION };
const moveTo = (label: string): FieldSchema => ({
  ...objectOf({ move: { ...TEXT, label: `Folder for ${label.toLowerCase()} files` } }, ["move"]),
  label,
});

/** The structure of fields that a spec declares as any value, by `type.field` or by field. */
const STRUCTURES: FieldChanges = {
  after: {
    ...objectOf({ completed: moveTo("Completed"), failed: moveTo("Failed") }),
    label: "Move each file afterwards",
    description: "A file counts as failed if it is unreadable or one of its executions fails.",
  },
  accept_status: { items: INTEGER, description: "Statuses such as 404 that are not errors." },
  "guard.rate": objectOf({ ...RATE, burst: INTEGER }, ["limit", "per"]),
  "guard.breaker": objectOf({ failures: INTEGER, within: DURATION, open: DURATION }),
  "http.listen.rate": objectOf({ ...RATE, each: { ...INTEGER, label: "Limit per client" } }),
};
const CURSOR = { label: "Only changes since the last run", isProminent: true };
const API_CURSOR = {
  ...CURSOR,
  description: "Name the field that shows when an item last changed, such as `updated_at`.",
};
const CURSOR_PARAMETER = { label: "Parameter that asks for changes", isProminent: true };
const WORDING: FieldChanges = {
  "sql.query.cursor": CURSOR,
  "http.paginate.cursor": API_CURSOR,
  "http.paginate.cursor_parameter": CURSOR_PARAMETER,
  "http.paginate.body": { prefersFields: true },
  "http.request.body": {
    prefersFields: true,
    description:
      "Without a body, the whole document is sent. It is encoded as the `Content-Type` header says: JSON (the default), form, multipart, XML, CSV or text.",
  },
  paginate_cursor: API_CURSOR,
  paginate_cursor_parameter: CURSOR_PARAMETER,
  paginate_lookback: { label: "Lookback" },
  paginate_since: { label: "First cursor value" },
  "http.listen.cors": { label: "Web pages that may call it (CORS)" },
  "http.listen.slashes": { label: "Slashes in path parameters" },
  "http.request.set_cookie": { label: "Several Set-Cookie headers" },
  "approval.notify": {
    isRoute: true,
    description: "Where approvers are notified. Without a route, they must check Approvals.",
  },
  "notify.route": { isRoute: true, description: undefined },
  "sync.records": { isHidden: true },
  "sync.source": { label: "Source", "x-kind": "connection" },
  "sync.target": { label: "Target", "x-kind": "connection" },
  "try.each": { label: "Handle each document separately" },
  "call.by": { label: "Or choose the process by" },
  "call.processes": { label: "Processes to choose from" },
  "script.language": { choiceLabels: { python: "Python", javascript: "JavaScript" } },
  "variable.set.set": { label: "Variables" },
  "schedule.cron": { isHidden: true },
  "schedule.every": { isHidden: true },
  "schedule.zone": { isHidden: true },
  "schedule.missed": {
    label: "Missed runs",
    choiceLabels: { skip: "Skip them", once: "Run the latest", all: "Run each" },
    description: "A run is missed if it cannot start in time, as during an outage.",
  },
  "schedule.calendar": { label: "Days off" },
  "http.paginate.by": { label: "Paging", choiceLabels: PAGING_LABELS },
  paginate: {
    label: "Paging",
    choiceLabels: PAGING_LABELS,
    isProminent: true,
    description: "With paging, the step fetches every page and outputs one document per item.",
  },
  paginate_items: { label: "Items of a page", isProminent: true },
  paginate_next: { label: "Next cursor or URL", isProminent: true },
  paginate_parameter: { label: "Paging parameter", isProminent: true },
  paginate_first: { label: "First page or offset" },
  paginate_total: { label: "Total number of items" },
  paginate_more: { label: "More pages exist if" },
  exactly_once: {
    description:
      "A retry never repeats the write. The target stores a key for each write, to recognise it.",
  },
  per: {
    choiceLabels: {
      event: "Each file",
      document: "Each record",
      row: "Each row",
      message: "Each message",
      batch: "Each batch",
    },
  },
  rows: {
    choiceLabels: { each: "One document each", all: "One list", one: "Exactly one document" },
  },
  "filter.if": { description: "Other documents are dropped." },
  "decision.if": { description: undefined },
  charset: { label: "Character encoding", description: undefined },
  on_same_path: { label: "If two documents have the same path" },
};

/** Matches a description that only repeats its field's label. */
const SELF_EVIDENT =
  /^(Format of the files?|The connection that holds .*|Compression of the files?|HTTP method)\.$/;
/** Matches the start of a description such as "For `auth: hmac` and `auth: basic`: the key". */
const PRECONDITION = /^(?:For|With) ((?:`\w+: \w+`(?: and | or )?)+)(:|,) /;

function isRelevant(name: string, field: FieldSchema, current: (name: string) => unknown) {
  if (name === "parameter" && current("by"))
    return !["link", "next"].includes(String(current("by")));
  if (name === "paginate_next") return ["next", "cursor"].includes(String(current("paginate")));
  if (name === "next" && current("by")) return ["next", "cursor"].includes(String(current("by")));
  if (name === "body" && field["x-kind"] === "template")
    return !["GET", "HEAD", "OPTIONS"].includes(String(current("method")));
  if (name === "cursor_parameter") return !!current("cursor");
  if (/^paginate_(cursor_parameter|lookback|since)$/.test(name))
    return !!current("paginate_cursor");
  if (name.startsWith("paginate_")) return (current("paginate") ?? "none") !== "none";
  if (name === "processes") return !current("process");
  if (name === "members") return current("compression") === "zip";
  if (name === "large") return current("format") === "bytes";
  if (name === "charset") {
    return !/^(json|excel|parquet|avro|protobuf)$/.test(String(current("format")));
  }
  const settings = PRECONDITION.exec(field.description ?? "")?.[1]?.matchAll(/(\w+): (\w+)/g);
  // A setting that the component does not have belongs to another one, so it decides nothing.
  return !settings || [...settings].some(([, key, wanted]) => (current(key!) ?? wanted) === wanted);
}

function withoutPrecondition(description: string | null | undefined) {
  const match = PRECONDITION.exec(description ?? "");
  if (!description || match?.[2] !== ":") return description;
  const rest = description.slice(match[0].length);
  return rest.charAt(0).toUpperCase() + rest.slice(1);
}

/** Return a component whose fields suit the current value. A field that is set is never hidden. */
export function refine(component: Component, value: Fields, changes: FieldChanges = {}): Component {
  const fields: Record<string, FieldSchema> = component.fields.properties ?? {};
  const current = (name: string) => value[name] ?? fields[name]?.default;
  const lookUp = (table: FieldChanges, name: string) =>
    table[`${component.type}.${name}`] ?? (Object.hasOwn(table, name) ? table[name] : undefined);
  const inputs = "inputs" in component ? Object.keys(component.inputs as Fields) : [];
  const entries = Object.entries(fields).map(([name, field]): [string, FieldSchema] => {
    const isSet = value[name] !== undefined;
    if (inputs.includes(name))
      return [name, { ...field, isHidden: !isSet && name === value.paginate_parameter }];
    const applies = isCalledFor(field, current) && isRelevant(name, field, current);
    const layout =
      field["x-kind"] === "layout" &&
      fields.format &&
      layoutSchema(current("format"), !!fields.compression);
    return [
      name,
      {
        label: fieldLabel(component, name),
        ...field,
        description: applies ? withoutPrecondition(field.description) : field.description,
        isNeeded: field.default == null && PRECONDITION.test(field.description ?? ""),
        isProminent:
          name === "partial" ? !!(value.to ?? value.values) : component.main_fields?.includes(name),
        isHidden: !isSet && (!applies || layout === null),
        ...(name === "format" && { choiceLabels: FORMAT_LABELS }),
        ...(SELF_EVIDENT.test(field.description ?? "") && { description: undefined }),
        ...(field["x-kind"] === "any" && lookUp(STRUCTURES, name)),
        ...(name === "per" && field.enum?.includes("event") && { description: undefined }),
        ...(layout || {}),
        // A schema supplies what the layout would otherwise require.
        ...(layout && value.schema ? { required: [], isSection: true } : {}),
        ...lookUp(WORDING, name),
        ...(name === "rows" &&
          field.enum?.includes("one_or_null") && { choiceLabels: STORED_ROWS_LABELS }),
        ...lookUp(changes, name),
      },
    ];
  });
  const main = component.main_fields ?? [];
  const rank = (name: string) => (main.includes(name) ? main.indexOf(name) : main.length);
  entries.sort(([a], [b]) => rank(a) - rank(b));
  return { ...component, fields: { ...component.fields, properties: Object.fromEntries(entries) } };
}
