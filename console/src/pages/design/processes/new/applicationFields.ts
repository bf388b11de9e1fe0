/** Find the fields of an application's records, in its profile and in a sample. */

import { request } from "@/api/client";
import { atDesignSite } from "@/designer/site/designSite";
import { isFields, valueAt } from "@/process/document";
import { fieldsAt } from "../../files";
import type { Files } from "../../files";
import { nestingOf } from "./ownData";
import type { OwnData, OwnField } from "./ownData";
import type { Subject } from "./templateFiles";

const PLAIN_PATH = /^\w+(\.\w+)*$/;

/** Return the declared fields that a listed record has, each with the place of its value. */
export function declaredFields(profile: string | undefined, recordType: string): OwnField[] {
  const readAs = fieldsAt(profile, ["records", recordType, "read_as"]);
  const declared = Object.entries(fieldsAt(profile, ["records", recordType, "fields"]));
  return declared.flatMap(([name, each]) => {
    const type = String(typeof each === "string" ? each : (valueAt(each, ["type"]) ?? "any"));
    const place = readAs[name];
    if (typeof place === "string" && PLAIN_PATH.test(place)) {
      return [{ name, type, path: place.split(".") }];
    }
    const hasName = type === "object" && declared.some(([other]) => other === `${name}.name`);
    const field = { name, type, path: name.split("."), ...(hasName && { hasName }) };
    return valueAt(each, ["write_only"]) ? [] : [field];
  });
}

/** Add the other fields of sampled records, including nested ones such as `project.name`. */
export function withSampledFields(declared: OwnField[], records: readonly unknown[]): OwnField[] {
  const fields = new Map(declared.map((field) => [field.name, field]));
  function visit(value: unknown, parent: string[]) {
    for (const [key, inner] of Object.entries(isFields(value) ? value : {})) {
      const path = [...parent, key];
      const name = path.join(".");
      const field = fields.get(name) ?? { name, type: "any", path };
      // A profile may read the field from another place, such as `subject.raw`.
      const isReadHere = (field.path ?? [name]).join(".") === name;
      fields.set(name, { ...field, ...(isReadHere && nestingOf(inner)) });
      visit(inner, path);
    }
  }
  for (const record of records) visit(record, []);
  return [...fields.values()];
}

/** Read the first records. There are none if the record type or the user may not be sampled. */
export async function sampleRecords(
  { environment, process }: Subject,
  files: Files,
  connection: string,
  { read = {} }: OwnData,
): Promise<unknown[]> {
  const params = Object.entries(read).filter(([key]) => key !== "type" && key !== "connection");
  const settings = {
    record: String(read.type).replace(/\.list$/, ""),
    ...(params.length > 0 && { params: Object.fromEntries(params) }),
  };
  const body = { environment, process, connection, settings, files };
  return request("post", "/draft-runs/sync-side", { body, ...atDesignSite(environment) }).then(
    ({ documents }) => documents ?? [],
    // The declared fields remain, and the dialog names each column that none of them fills.
    () => [],
  );
}
