/** Read a database's tables and columns through a connection, which may exist only in the draft. */

import { queryOptions, useQuery } from "@tanstack/react-query";
import { stringify } from "yaml";
import { request } from "@/api/client";
import { useCan } from "@/app/session";
import { atDesignSite } from "@/designer/site/designSite";
import { errorText, withheldHint, withholds } from "@/designer/site/withheld";
import { parseYaml, valueAt } from "@/process/document";
import { useSamples } from "../samples/SampleProvider";
import { idOf } from "./components";

export interface Column {
  name: string;
  /** The database's own name for the type, in lower case. */
  type: string;
  nullable: boolean;
  /** Whether the column is part of the primary key. */
  key: boolean;
  /** Whether the database always computes the value. */
  generated?: boolean;
  /** Whether a new row must have a value, because the column has no default. */
  required?: boolean;
}

const STEP = "describe";
const FRESH_MS = 60_000;

export interface DraftScope {
  environment?: string;
  process?: string;
  files?: Readonly<Record<string, string>>;
}

type Read = [
  connection: string | undefined,
  operation: Record<string, string | undefined>,
  /** The field of the response to return, or undefined for the whole output. */
  field: string | undefined,
];

/** Return a function that builds the query for one description. */
export function useDescriber(scope: DraftScope) {
  const { environment = "", process = "" } = scope;
  const can = useCan();
  const isAllowed = ["process.design", "process.apply", "payload.read"].every((permission) =>
    can({ permission, environment, process }),
  );
  return <Value>(...read: Read) => description<Value>(scope, isAllowed, read);
}

/** Run an operation for real, as the only step of the draft's process. The read is audited. */
export function useDescription<Value>(...read: Read) {
  return useQuery(useDescriber(useSamples())<Value>(...read));
}

/** Return the paths and texts of the files that define one connection. */
export function connectionFiles(files: Readonly<Record<string, string>>, connection?: string) {
  // An error in another of the draft's connections must not hide the tables.
  return Object.entries(connection ? files : {}).filter(
    ([path, text]) =>
      path.startsWith("environments/") ||
      (path.startsWith("connections/") &&
        valueAt(parseYaml(text).data, ["connection"]) === connection),
  );
}

function description<Value>(
  { environment = "", process = "", files = {} }: DraftScope,
  isAllowed: boolean,
  [connection, operation, field]: Read,
) {
  const shared = connectionFiles(files, connection);
  async function read({ signal }: { signal: AbortSignal }) {
    const step = { id: STEP, ...operation, connection };
    const text = stringify({ molecule: 2, process, steps: [step] });
    const all = { ...Object.fromEntries(shared), [`processes/${process}.yaml`]: text };
    const result = await request("post", "/draft-runs/step", {
      body: { environment, process, files: all, step: STEP, documents: [{}] },
      signal,
      ...atDesignSite(environment),
    });
    const { findings, error, answers, documents, structure } = result;
    if (error) throw new Error(errorText(result, error, environment));
    if (findings[0]) throw new Error(findings[0].message);
    if (withholds(result, "payloads")) {
      if (withholds(result, "structure")) throw new Error(withheldHint("structure", environment));
      if (!field || !structure) throw new Error(withheldHint("payloads", environment));
      return valueAt(structure, [field]) as Value;
    }
    return (field ? valueAt(answers, [STEP, 0, 0, field]) : (documents[0] ?? null)) as Value;
  }
  const texts = shared.map(([, text]) => idOf(text));
  return queryOptions({
    queryKey: ["database", environment, process, connection, field, operation, texts],
    queryFn: read,
    enabled: isAllowed && !!environment && !!connection,
    staleTime: FRESH_MS,
    refetchInterval: false,
    refetchOnWindowFocus: false,
  });
}

/** Return the names of the tables and views. */
export function useTables(connection: string | undefined) {
  return useDescription<string[]>(connection, { type: "sql.describe" }, "tables");
}

/** Return a table's columns in their order. A table that does not exist has none. */
export function useColumns(connection: string | undefined, table: string | undefined) {
  return useDescription<Column[]>(table && connection, { type: "sql.describe", table }, "columns");
}
