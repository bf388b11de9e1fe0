/**
 * Make new mappings give null without a value. An update keeps the old value of an omitted field,
 * and an output that takes its columns from the documents lacks or moves its column.
 */

import type { Fields } from "@/process/document";
import { pathKey } from "../expressions/paths";
import type { Path } from "../expressions/paths";
import { layoutShape } from "../samples/columnShapes";
import { findField, listFields, updateField } from "../samples/shape";
import { hasWholeValue, isMapped } from "./mapping";
import type { Target } from "./mapping";
import { withNull } from "./recipes/patterns";

/**
 * A profile names the update of a record type `PROFILE.RECORD.update`. `fhir.update` is not here,
 * because it replaces the whole resource.
 */
const UPDATES = /^(sql|odata|salesforce|hubspot|[^.]+\.[^.]+)\.(update|upsert)$/;

function isUpdate({ type, action }: Fields): boolean {
  return UPDATES.test(type === "salesforce.bulk" ? `salesforce.${String(action)}` : String(type));
}

const TABLE_FORMATS = ["csv", "excel", "parquet"];

/** Return whether a step makes a file or a table whose columns are the fields of its input. */
function infersColumns(step: Fields): boolean {
  const { type, format, schema, content, create } = step;
  if (String(type).startsWith("sql.")) return create === true;
  const isWriter = /^combine$|\.(write|put)$/.test(String(type)) && content === undefined;
  const hasColumns = !!schema || !!layoutShape(step)?.children.length;
  return isWriter && TABLE_FORMATS.includes(String(format)) && !hasColumns;
}

/** Return whether the step that takes the output needs null for a field without a value. */
export function needsNull(root: Target, path: Path, consumer: Fields | undefined): boolean {
  if (!consumer || !path.length) return false;
  if (!isUpdate(consumer)) return infersColumns(consumer) && path.length === 1;
  // A write fails without its key, and it replaces a list as a whole.
  const isKey = [consumer.match].flat().includes(path[0]);
  return !isKey && !path.some((_, at) => findField(root, path.slice(0, at + 1))?.isList);
}

/** Give null for a missing value in the fields that `after` newly maps, and in `redrawn`. */
export function clearingNew(
  before: Target,
  after: Target,
  consumer: Fields | undefined,
  redrawn: Path = [],
): Target {
  return listFields(after).reduce((root, { field, path }) => {
    if (!hasWholeValue(field) || !needsNull(after, path, consumer)) return root;
    const old = findField(before, path);
    if (old && isMapped(old) && pathKey(path) !== pathKey(redrawn)) return root;
    return updateField(root, path, (each) => ({ ...each, expression: withNull(each.expression) }));
  }, after);
}
