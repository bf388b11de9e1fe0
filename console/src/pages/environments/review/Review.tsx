import { useQueries } from "@tanstack/react-query";
import type { UseQueryResult } from "@tanstack/react-query";
import { useMemo } from "react";
import { request } from "@/api/client";
import type { Schema } from "@/api/client";
import { useCan } from "@/app/session";
import { Loading } from "@/ui";
import { parseDiff } from "@/ui/diff";
import { DiffView } from "@/ui/DiffView";
import styles from "../environments.module.css";
import { summarize } from "./summary";

const ROUTE = "/processes/{process}/versions/{version}";
const VERSIONS_READ_MAX = 10;

interface Props {
  diff: string;
  /** The versions that the diff starts from. A new process has an empty version. */
  replaced: { process: string; version: string }[];
  empty: string;
}

function combine(reads: UseQueryResult<Schema<"VersionSources">>[]) {
  return {
    isLoading: reads.some((read) => read.isLoading),
    known: reads.flatMap(({ data }) => (data ? [data.files] : [])),
  };
}

/** Show a change as sentences, with its diff folded below them. */
export function Review({ diff, replaced, empty }: Props) {
  const can = useCan();
  const { isLoading, known } = useQueries({
    queries: replaced
      .filter(
        ({ process, version }) =>
          diff && version && can({ permission: "version.read", process, anywhere: true }),
      )
      .slice(0, VERSIONS_READ_MAX)
      .map((path) => ({
        queryKey: [ROUTE, { path }],
        queryFn: () => request("get", ROUTE, { path }),
        staleTime: "static" as const,
      })),
    combine,
  });
  const summaries = useMemo(
    () =>
      parseDiff(diff).map((file) =>
        summarize(
          file,
          known.flatMap((files) => files[file.name] ?? []),
        ),
      ),
    [diff, known],
  );
  if (!summaries.length) return <p className="muted">{empty}</p>;
  if (isLoading) return <Loading />;
  return (
    <div className={`stack ${styles.review}`}>
      <dl>
        {summaries.map(({ title, changes }, index) => (
          <div key={index}>
            <dt>{title}</dt>
            {changes.map((change, line) => (
              <dd key={line}>{change}</dd>
            ))}
          </div>
        ))}
      </dl>
      <details open={summaries.some(({ needsDiff }) => needsDiff)}>
        <summary>Changed lines</summary>
        <DiffView diff={diff} />
      </details>
    </div>
  );
}
