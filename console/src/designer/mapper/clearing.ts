/** Make new mappings clear their target, because an update keeps the old value of an omitted field. */

import type { Fields } from "@/process/document";
import { pathKey } from "../expressions/paths";
import type { Path } from "../expressions/paths";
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

/** Return whether the step that takes the output would keep a field's old value if it is omitted. */
export function keepsOmitted(root: Target, path: Path, consumer: Fields | undefined): boolean {
  if (!consumer || !isUpdate(consumer) || !path.length) return false;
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
    if (!hasWholeValue(field) || !keepsOmitted(after, path, consumer)) return root;
    const old = findField(before, path);
    if (old && isMapped(old) && pathKey(path) !== pathKey(redrawn)) return root;
    return updateField(root, path, (each) => ({ ...each, expression: withNull(each.expression) }));
  }, after);
}
