/** `test_console_templates.py` lints the snapshot's repositories, and runs their test cases. */

import { expect, test } from "vitest";
import { parse } from "yaml";
import { parseProcess } from "@/process/model";
import { listConnections, withConnection } from "../../draft/connections";
import { declaredFields, withSampledFields } from "./applicationFields";
import { proposeColumns } from "./newTable";
import { creatingRecords, whyUnmapped, writableFields } from "./applicationTarget";
import type { Target } from "./applicationTarget";
import { fieldsOf, matchTable, membersOf, record, STARTERS, withOwnData } from "./ownData";
import type { OwnData } from "./ownData";
import { senderConnection, withSender } from "./sender";
import { templateFiles } from "./templateFiles";

const subject = { environment: "dev", process: "birds", owner: "kim@example.com" };
const SIGHTING = { "Ring No.": "R1", species: "wren", "wing span": 14, seen: ["May"] };
const TABLE = [
  { name: "ring", type: "integer" },
  { name: "Wing Span", type: "numeric(4, 1)" },
  { name: "seen_at", type: "timestamp" },
];
const OWN: Record<string, OwnData> = {
  file: {
    ...{ source: "Bird Count.csv", key: "Ring No.", target: "sightings" },
    fields: fieldsOf(["Ring No.", "species", "wing span"], []),
    read: { format: "csv", charset: "windows-1252", layout: { delimiter: ";" } },
  },
  message: {
    ...{ source: "bird.json", key: "Ring No.", target: "sightings", topic: "rings" },
    fields: fieldsOf([], [SIGHTING]),
  },
  table: { source: "field.Birds", key: "ring", target: "birds", cursor: "seen_at", fields: TABLE },
  application: {
    ...{ source: "issues", key: "id", target: "issues" },
    fields: fieldsOf([], [{ id: 1, subject: "", project: {} }]),
    read: { type: "redmine.issues.list", connection: "birds-api" },
  },
};
const COLUMNS = [
  { name: "ring_no", type: "integer" },
  { name: "wing_span", type: "numeric(4, 1)" },
  { name: "observer", type: "text" },
];
const COUNTED = fieldsOf([], [{ "Ring No.": "007", species: "wren", "wing span": "14.5" }]);
const INTO_EXISTING = { fields: COUNTED, existing: matchTable(COUNTED, COLUMNS) };
const WEIGHED = [
  { "Ring No.": "7", Weight: "1.012,5", Seen: "31.05.2026", At: "31.05.2026 06:30", Nest: "04" },
];
const INTO_NEW = {
  fields: fieldsOf([], WEIGHED),
  newTable: proposeColumns({ fields: Object.keys(WEIGHED[0]!), records: WEIGHED, key: "Ring No." }),
};
const PROFILE = `records:
  issues:
    read_as: {subject: subject.raw, project_id: project.id}
    fields:
      id: integer
      subject: any
      project: object
      project_id: {type: integer, write_only: true}
      notes: {type: string, write_only: true}
`;
const REPORT = matchTable(
  withSampledFields(declaredFields(PROFILE, "issues"), [{ project: { id: 1, name: "Shop" } }]),
  ["ID", "subject", "project_id", "project_name", "notes"].map((name) => ({ name, type: "text" })),
);
/** The words of the templates' examples. */
const EXAMPLES =
  /customer|order|product|price|stock|article|\bsku|shipment|sign.up|sales|countr|\btotal|quantity|level|inventory|e-?mail|\bada\b|lovelace|active|status column|city|updated_at|shop|teapot/i;

const ISSUES: Target = {
  ...{ type: "redmine.issues.create", title: "issues in Redmine", parameters: {} },
  fields: writableFields({
    properties: {
      description: { type: ["string", "null"] },
      subject: { type: ["string", "null"] },
      estimated_hours: { type: ["number", "null"] },
      tracker_id: { type: ["integer", "null"] },
      project_id: {},
    },
    required: ["subject"],
  }),
  chosen: {
    subject: { field: "species" },
    estimated_hours: { field: "wing span" },
    tracker_id: { fixed: "2" },
    project_id: { fixed: "main" },
  },
};
const NESTED = {
  key: "bird.Ring No.",
  fields: membersOf([
    { bird: { "Ring No.": "R1" }, species: "wren", Description: "Small", "wing span": 14 },
  ]),
};

const DEEP = {
  id: 77,
  finder: { mail: "kim@real.example", home: { zip: "04109" } },
  birds: [
    { ring: "REAL-A", eggs: 77 },
    { ring: "REAL-B", isAdult: false },
  ],
  grid: [[77.5]],
  tags: ["REAL-C"],
  notes: [],
};
const FROM_SAMPLE = Object.keys(STARTERS).filter((id) => /file|message/.test(STARTERS[id]!.from));

function buildDeep(id: string) {
  const fields = STARTERS[id]!.readsMembers ? membersOf([DEEP]) : fieldsOf([], [DEEP]);
  return build(id, { key: "id", fields });
}

function buildIssues(id: string, changes?: Partial<OwnData>) {
  return build(id, changes, creatingRecords(STARTERS[id]!, subject.process, ISSUES));
}

function buildFromStripe(id: string) {
  const sender = { webhook: "stripe.events", needsSecret: true };
  const own = { key: "id", fields: fieldsOf([], [{ id: "e1", species: "wren" }]) };
  const files = build(id, own, withSender(STARTERS[id]!, subject.process, sender));
  return withConnection(files, "dev", senderConnection(subject.process));
}

function build(id: string, changes?: Partial<OwnData>, starter = STARTERS[id]!) {
  let files = templateFiles(id, subject);
  if (
    starter.from === "application" ||
    (starter.asks.join() === "key" && starter.from !== "table")
  ) {
    const api = listConnections(files, "dev").find(({ name }) => name === "birds-api");
    const settings = { ...api!.settings, application: "redmine" };
    files = withConnection(files, "dev", { ...api!, settings });
  }
  return withOwnData(files, subject.process, starter, { ...OWN[starter.from]!, ...changes });
}

test.each(Object.keys(STARTERS))("%s leaves nothing of its example behind", (id) => {
  expect(JSON.stringify(templateFiles(id, subject))).toMatch(EXAMPLES);
  expect(JSON.stringify(build(id))).not.toMatch(EXAMPLES);
});

test.each(FROM_SAMPLE)("%s keeps the sample's nested fields, but none of its values", (id) => {
  const files = buildDeep(id);
  const [first] = parse(files["tests/birds.yaml"]!).cases;
  const [document] = first.input ?? first.answers["read-file"][0];
  expect(document).toEqual({
    id: 1,
    finder: {
      mail: expect.stringMatching(/mail-1$/),
      home: { zip: "01111" },
    },
    birds: [{ ring: "ring-1", eggs: 1, isAdult: true }],
    grid: [[1]],
    tags: ["tags-1"],
    notes: [],
  });
  expect(JSON.stringify(files)).not.toMatch(/real\.example|REAL|77|4109/);
});

test.each([fieldsOf.bind(null, []), membersOf])(
  "names that are values are not kept",
  (describe) => {
    const names = [
      "kim@real.example",
      "4711",
      "2026-05-31",
      "123e4567-e89b-12d3-a456-426614174000",
    ];
    const seen = Object.fromEntries([...names, "@type", "field_10010"].map((name) => [name, 5]));
    const fields = describe([{ seen }]);
    expect(record({ ...OWN.message!, fields }, 1)).toEqual({
      seen: { "@type": 1, field_10010: 1 },
    });
  },
);

test("a request's nested fields and fixed values become one record for each key", () => {
  const files = buildIssues("order-webhook", NESTED);
  const [, map, create] = parseProcess(files["processes/birds.yaml"]!).steps;
  expect(map?.data.to).toEqual({
    key: "bird.`Ring No.`",
    values: {
      subject: "species",
      description: '$not(Description in [null, ""]) ? Description',
      estimated_hours: '$not(`wing span` in [null, ""]) ? `wing span`',
      tracker_id: "2",
      project_id: '"main"',
    },
  });
  expect(create?.data).toMatchObject({ once_per: { birds: "key" }, if_request_differs: "fail" });
  expect(JSON.stringify([files, buildIssues("folder-to-api")])).not.toMatch(EXAMPLES);
});

test.each([
  [{}, undefined],
  [{ subject: null }, "Choose a value for subject."],
  [{ subject: { field: "of an earlier file" } }, "Choose a value for subject."],
  [{ tracker_id: { fixed: "Bug" } }, "Enter a whole number for tracker_id."],
  [{ project_id: { fixed: " " } }, "Enter a value for project_id."],
])("the choices %j give the reason %j", (chosen, reason) => {
  const target = { ...ISSUES, chosen: { ...ISSUES.chosen, ...chosen } };
  expect(whyUnmapped(target, OWN.file!)).toBe(reason);
});

test("only the columns of an existing table are written", () => {
  const { steps } = parseProcess(build("csv-to-database", INTO_EXISTING)["processes/birds.yaml"]!);
  expect(steps.find(({ id }) => id === "map-row")?.data.to).toEqual({
    ring_no: "`Ring No.`",
    wing_span: "`wing span`",
  });
});

test("a new table gets its types from the mapping, and no value of the file is kept", () => {
  const files = build("csv-to-database", INTO_NEW);
  const map = parseProcess(files["processes/birds.yaml"]!).steps.find(({ id }) => id === "map-row");
  expect(map?.data).toMatchObject({
    to: { nest: "Nest", seen: expect.stringContaining('"[D01].[M01].[Y0001]"') },
    types: { ring_no: "integer", weight: "decimal", seen: "date", at: "timestamp" },
  });
  expect(JSON.stringify(files)).not.toMatch(/012,5|31\.05/);
});

test("an application's records fill only the columns of an existing table", () => {
  const files = build("api-to-database", { existing: REPORT });
  const [map, save] = parseProcess(files["processes/birds.yaml"]!).steps.slice(-2);
  expect(map?.data.to).toEqual({
    ID: "id",
    subject: "subject.raw",
    project_id: "project.id",
    project_name: "project.name",
  });
  expect(save?.data.match).toEqual(["ID"]);
});

test("the declared members of an object are matched although the sample has none", () => {
  const profile = "records: {issues: {fields: {id: integer, owner: object, owner.name: any}}}";
  const fields = withSampledFields(declaredFields(profile, "issues"), [{ id: 1, owner: null }]);
  const columns = ["id", "owner", "owner_name"].map((name) => ({ name, type: "text" }));
  const mapping = (id: string, own: Partial<OwnData>) =>
    parseProcess(build(id, own)["processes/birds.yaml"]!).steps.find(
      (step) => step.id === "map-row",
    )?.data.to;
  expect(mapping("api-to-database", { fields, existing: matchTable(fields, columns) })).toEqual({
    id: "id",
    owner: "owner.name",
    owner_name: "owner.name",
  });
  expect(Object.keys(mapping("api-to-excel", { fields })!)).toEqual(["id", "owner"]);
});

test("a date column that stores the time gets the whole timestamp", () => {
  const fields = [{ name: "created", type: "timestamptz" }];
  const existing = {
    ...matchTable(fields, [{ name: "created", type: "date" }]),
    dateHasTime: true,
  };
  expect(build("api-to-database", { fields, existing })["processes/birds.yaml"]).toContain(
    "created: created",
  );
});

test.each(["api-to-database", "database-copy"])(
  "%s saves the date of a timestamp in a date column, unless it is the key",
  (id) => {
    const fields = ["at", "created", "updated"].map((name) => ({ name, type: "timestamptz" }));
    const columns = fields.map((each) =>
      each.name === "updated" ? each : { ...each, type: "date" },
    );
    const files = build(id, { fields, existing: matchTable(fields, columns), key: "at" });
    const { steps } = parseProcess(files["processes/birds.yaml"]!);
    expect(steps.find((step) => step.id === "map-row")?.data.to).toEqual({
      at: "at",
      created:
        'created != null and $trim($string(created)) != "" ? $format_time($instant($substring(created, 0, 19), "UTC"), "[Y0001]-[M01]-[D01]", "UTC") : null',
      updated: "updated",
    });
  },
);

test.each([
  ["api-to-database", withSampledFields.bind(null, [])],
  ["webhook-to-database", fieldsOf.bind(null, [])],
])("%s saves no object or list in a scalar column", (id, describe) => {
  const named = { id: 1, name: "New" };
  const fields = describe([{ id: 1, status: named, raw: named, parent: { id: 2 }, tags: ["a"] }]);
  const columns = ["id", "status", "parent", "tags"].map((name) => ({ name, type: "text" }));
  const existing = matchTable(fields, [...columns, { name: "raw", type: "jsonb" }]);
  const { steps } = parseProcess(
    build(id, { fields, existing, key: "id" })["processes/birds.yaml"]!,
  );
  expect(steps.find((step) => step.id === "map-row")?.data.to).toEqual({
    id: "id",
    status: "status.name",
    raw: "raw",
  });
});

test.each(Object.keys(STARTERS))("%s adds no column to a table that may exist", (id) => {
  expect(JSON.stringify([templateFiles(id, subject), build(id)])).not.toContain("new_columns");
});

test("a table that the draft creates gains the fields that only later records have", () => {
  const files = build("api-to-database", { isNewTable: true });
  expect(files["processes/birds.yaml"]).toContain("new_columns: add");
});

test.each([
  [["3", "10", "abc"], ["11", "22"], 0],
  [["00201", "00202", "00201", "", ""], ["00111", "00222"], 1],
  [["4.10", "1199.99"], ["1111.11", "2222.22"], 0],
  [["03/01/2027", "13/01/2027"], ["21/12/2026", "22/12/2026"], 0],
  [["03/01/2027"], ["01/12/2026", "02/12/2026"], 0],
  [["2027-01-03"], ["2026-12-21", "2026-12-22"], 0],
  [["wren", "wren", "7"], undefined, 1],
])("the values %j are replaced with %j", (values, examples, repeats) => {
  const records = values.map((value) => ({ value }));
  expect(fieldsOf([], records)).toEqual([{ name: "value", type: "string", examples, repeats }]);
});

test("the snapshot has the current files of every template", async () => {
  const built = Object.fromEntries(Object.keys(STARTERS).map((id) => [id, build(id)]));
  built["csv-to-existing-table"] = build("csv-to-database", INTO_EXISTING);
  built["csv-to-new-table"] = build("csv-to-database", INTO_NEW);
  built["folder-to-new-table"] = build("folder-to-database", INTO_NEW);
  const existing = matchTable(TABLE, COLUMNS.concat({ name: "RING", type: "integer" }));
  built["copy-to-existing-table"] = build("database-copy", { existing, uniqueField: "ring" });
  built["api-to-existing-table"] = build("api-to-database", { existing: REPORT });
  built["folder-to-application"] = buildIssues("folder-to-api");
  built["webhook-to-application"] = buildIssues("order-webhook", NESTED);
  const customers = { ...ISSUES, type: "stripe.customers.create", isIdempotent: true };
  const toStripe = creatingRecords(STARTERS["order-webhook"]!, subject.process, customers);
  built["webhook-to-idempotent-create"] = Object.fromEntries(
    Object.entries(build("order-webhook", NESTED, toStripe)).map(([path, text]) => [
      path,
      text.replace("application: redmine", "application: stripe"),
    ]),
  );
  built["nested-webhook-to-api"] = build("order-webhook", NESTED);
  for (const id of ["csv-to-database", "webhook-to-database"]) built[`deep-${id}`] = buildDeep(id);
  built["application-to-api"] = buildFromStripe("order-webhook");
  built["application-to-database"] = buildFromStripe("webhook-to-database");
  await expect(`${JSON.stringify(built, null, 2)}\n`).toMatchFileSnapshot("ownData.snap");
});
