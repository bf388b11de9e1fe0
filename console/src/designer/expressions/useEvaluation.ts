/** Evaluate expressions on the server, in one request for all that change at about the same time. */

import { keepPreviousData, useQuery } from "@tanstack/react-query";
import { request } from "@/api/client";
import type { Schema } from "@/api/client";
import { useCan } from "@/app/session";
import { tablePath } from "../lookups/grid";
import { useSamples } from "../samples/SampleProvider";
import type { Sample, SampleDocument } from "../samples/SampleProvider";

export type Subject = Schema<"ExpressionBody"> | Schema<"MapBody">;

/** If neither is set, the expression matched nothing. */
export interface Outcome {
  value?: unknown;
  error?: string;
}

interface Job {
  subject: Subject;
  document: SampleDocument;
  scope: Pick<Schema<"EvaluateBody">, "environment" | "files"> &
    Pick<Sample, "trigger" | "triggerTypes">;
  signal: AbortSignal;
  resolve: (outcome: Outcome) => void;
  reject: (error: unknown) => void;
}

const DEBOUNCE_MS = 200;
const BATCH_MAX = 500;
const documentIds = new WeakMap<SampleDocument, number>();
let lastDocumentId = 0;
let waiting: Job[] = [];
let timer: ReturnType<typeof setTimeout> | undefined;

function idOf(document: SampleDocument): number {
  if (!documentIds.has(document)) documentIds.set(document, ++lastDocumentId);
  return documentIds.get(document)!;
}

function toOutcome({ outcome, value, error }: Schema<"Evaluation">): Outcome {
  if (!error) return outcome === "value" ? { value } : {};
  const where = error.field && !error.message.startsWith(error.field) ? `${error.field}: ` : "";
  return { error: where + [error.message, error.fix].filter(Boolean).join("; ") };
}

async function send(jobs: Job[], mapJob: Job | undefined): Promise<void> {
  const all = mapJob ? [...jobs, mapJob] : jobs;
  const { document, scope } = all[0]!;
  try {
    const { results, map } = await request("post", "/expressions/evaluate", {
      body: {
        environment: scope.environment,
        files: Object.assign({}, ...all.map((job) => job.scope.files)),
        document: document.value,
        types: scope.triggerTypes
          ? { ...document.types, trigger: scope.triggerTypes }
          : document.types,
        variables: {
          properties: document.properties,
          variables: document.variables,
          trigger: scope.trigger,
        },
        expressions: jobs.map(({ subject }) => subject as Schema<"ExpressionBody">),
        map: mapJob?.subject as Schema<"MapBody"> | undefined,
      },
    });
    [...results, ...(map ? [map] : [])].forEach((result, at) =>
      all[at]!.resolve(toOutcome(result)),
    );
  } catch (error) {
    for (const job of all) job.reject(error);
  }
}

function flush(): void {
  let jobs = waiting.filter(({ signal }) => !signal.aborted);
  waiting = [];
  while (jobs.length) {
    const { document } = jobs[0]!;
    const alike = jobs.filter((job) => job.document === document);
    const expressions = alike.filter(({ subject }) => "source" in subject).slice(0, BATCH_MAX);
    const map = alike.find(({ subject }) => "to" in subject);
    void send(expressions, map);
    jobs = jobs.filter((job) => job !== map && !expressions.includes(job));
  }
}

/** Return the latest outcome, or undefined if there is none yet or nothing to evaluate. */
export function useEvaluation(
  subject: Subject | undefined,
  document: SampleDocument | undefined,
): Outcome | undefined {
  const { environment, files = {}, tables, trigger, triggerTypes } = useSamples();
  const text = JSON.stringify(subject) ?? "";
  const namesSchema = !!subject && "to" in subject && typeof subject.schema === "string";
  const definitions = Object.entries(files).filter(
    ([path]) => path.startsWith("functions/") || (namesSchema && path.startsWith("schemas/")),
  );
  const mentioned = [...(text.includes("$table") ? tables : [])]
    .filter(([name]) => text.includes(name))
    .map(([name, rows]) => [tablePath(name), rows] as const);
  const scope = {
    environment,
    trigger,
    triggerTypes,
    files: Object.fromEntries([...definitions, ...mentioned]),
  };
  const isAllowed = useCan()({ permission: "process.design", environment, anywhere: true });
  const { data, error } = useQuery({
    queryKey: ["evaluation", scope, document && idOf(document), text],
    // Typing on aborts the previous query, which is then never sent.
    queryFn: ({ signal }) =>
      new Promise<Outcome>((resolve, reject) => {
        waiting.push({
          subject: subject!,
          document: document!,
          scope,
          signal,
          resolve,
          reject,
        });
        clearTimeout(timer);
        timer = setTimeout(flush, DEBOUNCE_MS);
      }),
    enabled: isAllowed && !!subject && !!document,
    placeholderData: keepPreviousData,
    staleTime: "static",
    gcTime: 30_000,
    refetchInterval: false,
  });
  if (!subject || !document) return undefined;
  if (!isAllowed) return { error: "You need the permission process.design to see results." };
  return error ? { error: error.message } : data;
}
