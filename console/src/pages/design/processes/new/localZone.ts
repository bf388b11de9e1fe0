import { setValue } from "@/process/edit";
import { fieldsAt } from "../../files";
import type { Files } from "../../files";
import { listCases } from "../../testCases";
import { processPath } from "./templateFiles";

const UTC_DAY = '$local_date($now(), "UTC")';

/** Make a template's schedule, and the days in its keys and file names, follow the user's clock. */
export function withLocalZone(files: Files, process: string): Files {
  const zone = Intl.DateTimeFormat().resolvedOptions().timeZone;
  const path = processPath(process);
  const original = files[path] ?? "";
  const trigger = fieldsAt(original, ["trigger"]);
  const dated = original.replaceAll(UTC_DAY, () => UTC_DAY.replace("UTC", zone));
  const text = trigger.cron && !trigger.zone ? setValue(dated, ["trigger", "zone"], zone) : dated;
  const result = { ...files, [path]: text };
  for (const { file, index, fields } of dated === original ? [] : listCases(files)) {
    // At local noon of the default day, a test case still expects the same date.
    const at = fields.at ?? new Date(2026, 0, 1, 12).toISOString();
    result[file] = setValue(result[file]!, ["cases", index, "at"], at);
  }
  return result;
}
