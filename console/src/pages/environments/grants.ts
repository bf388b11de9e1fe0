import type { Schema } from "@/api/client";
import { toast } from "@/ui";
import { formatList } from "@/ui/format";

export interface Deployed {
  granted?: Schema<"NewGrant">[];
  warnings: string[];
}

/** Return a warning for each new grant of a place that another environment has too. */
export function sharedGrants({ granted = [] }: Deployed): string[] {
  return granted.flatMap(({ place, shared_with = [] }) =>
    shared_with.length
      ? [`this change grants the ${place}, which is also granted to ${formatList(shared_with)}`]
      : [],
  );
}

/** Show the warnings of a deployment that has succeeded. */
export function toastWarnings(result: Deployed) {
  const warnings = [...sharedGrants(result), ...result.warnings];
  if (warnings.length) toast(`Warning: ${warnings.join("; ")}`, "danger");
}

/** Return a sentence that names the new grants, with a leading space, or an empty string. */
export function describeGrants({ granted = [] }: Deployed): string {
  return granted.length
    ? ` Granted ${formatList(granted.map(({ place }) => `the ${place}`))}.`
    : "";
}
