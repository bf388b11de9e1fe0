/** Work out what a version needs from the environment that it is promoted to. */

import { ApiError } from "@/api/client";
import type { Catalog } from "@/designer/forms/components";
import { findComponent } from "@/designer/forms/sections";
import { splitUrl } from "@/pages/connections/form/databaseUrl";
import { whyMissing } from "@/pages/connections/form/layout";
import { listConnections, PLACEHOLDER, valuesOf } from "@/pages/design/draft/connections";
import type { Connection } from "@/pages/design/draft/connections";
import { environmentPath, fieldsAt } from "@/pages/design/files";
import type { Files } from "@/pages/design/files";

export interface NeededConnection extends Connection {
  text: string;
  /** Whether the target has an address for this name. */
  isAddressed: boolean;
  /** Whether the target has the connection's file, and so lists the connection. */
  isListed: boolean;
  problem?: "Not set up" | "Credential missing";
}

interface Side {
  environment: string;
  files: Files;
  /** The names of the stored credentials, if the user may list them. */
  credentials?: string[];
}

function addressesOf({ environment, files }: Side) {
  return fieldsAt(files[environmentPath(environment)], ["connections"]);
}

/**
 * List a version's connections as they would be in the target.
 *
 * Invariant: no address or credential of the source is suggested for the target.
 */
export function neededConnections(
  catalog: Catalog,
  version: Files,
  source: Side,
  target: Side,
): NeededConnection[] {
  const path = environmentPath(target.environment);
  const addresses = addressesOf(target);
  const files = { ...version, [path]: target.files[path] ?? "" };
  return listConnections(files, target.environment).map((connection) => {
    const { name, settings } = connection;
    const component = findComponent(catalog, "connection", settings);
    const values = valuesOf(connection);
    const inSource = fieldsAt(source.files[environmentPath(source.environment)], [
      "connections",
      name,
    ]);
    const isAddressed = Object.hasOwn(addresses, name);
    const isIncomplete = !isAddressed && component && whyMissing(component, values);
    const lacksCredential = Object.entries(values).some(
      ([key, value]) =>
        component?.fields.properties?.[key]?.["x-kind"] === "credential" &&
        !String(value).includes(":") &&
        target.credentials?.includes(String(value)) === false,
    );
    const database = isIncomplete && settings.connector === "sql" && inSource.url;
    return {
      ...connection,
      address: database
        ? { url: `${splitUrl(String(database)).scheme}://${PLACEHOLDER}/` }
        : connection.address,
      text: version[connection.path]!,
      isAddressed,
      isListed: connection.path in target.files,
      problem: isIncomplete ? "Not set up" : lacksCredential ? "Credential missing" : undefined,
    };
  });
}

/** Reword a refusal that is about the target's settings, which the user never saw as a file. */
export function explainRefusal(error: unknown, target: string, isRequest = false): unknown {
  if (!(error instanceof ApiError) || error.problem.code !== "invalid_process") return error;
  const { findings = [] } = error.problem as { findings?: { where: string; what: string }[] };
  const sentences = findings.map(({ where, what }) => {
    const [section, name] = where.split(".");
    if (section === "connections")
      return `Set up the connection ${name} in ${target} first (${what}).`;
    if (section === "values")
      return `The process reads the value ${name}. Add it to the settings of ${target} first.`;
    return `${where || "The process"}: ${what}.`;
  });
  const advice = isRequest ? ` A user who may deploy to ${target} can do that.` : "";
  return sentences.length ? new Error(sentences.join(" ") + advice) : error;
}
