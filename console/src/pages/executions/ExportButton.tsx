import { useMutation } from "@tanstack/react-query";
import { Download } from "lucide-react";
import type { Target } from "@/api/client";
import { readPage } from "@/api/paging";
import { Button, toast } from "@/ui";
import { download } from "@/ui/download";
import { formatCount, plural } from "@/ui/format";
import { toCsv } from "./csv";
import { durationMs, UNFINISHED } from "./execution";
import type { Execution } from "./execution";

const ROWS_MAX = 10_000;
const PAGE_SIZE = 1_000;

type Query = Target<string>["query"];

function toRows(executions: Execution[]): (string | number)[][] {
  const keys = [...new Set(executions.flatMap(({ track }) => Object.keys(track)))].sort();
  const header = [
    ...["id", "state", "process", "environment", "version", "accepted_at", "ended_at"],
    ...["duration_ms", "attempts", "node", "dead_letters", "step", "error_code", "error"],
    ...["caught_errors", "file"],
    ...keys.map((name) => `track.${name}`),
  ];
  const rows = executions.map((item) => {
    const hasEnded = !UNFINISHED.includes(item.state);
    const track = new Map(Object.entries(item.track));
    return [
      ...[item.id, item.state, item.process, item.environment, item.version],
      new Date(item.accepted_at_ms).toISOString(),
      ...(hasEnded ? [new Date(item.changed_at_ms).toISOString(), durationMs(item, 0)] : ["", ""]),
      ...[item.attempts, item.node, item.dead_letters],
      ...[item.step, item.error_code, item.error].map((text) => text ?? ""),
      ...[item.caught_errors ?? 0, item.file ?? ""],
      ...keys.map((name) => track.get(name) ?? ""),
    ];
  });
  return [header, ...rows];
}

async function exportExecutions(query: Query): Promise<void> {
  const executions: Execution[] = [];
  let cursor = "";
  do {
    const limit = Math.min(PAGE_SIZE, ROWS_MAX - executions.length);
    const page = await readPage("/executions", { query: { ...query, limit } }, cursor);
    executions.push(...(page.items as Execution[]));
    cursor = page.next ?? "";
  } while (cursor && executions.length < ROWS_MAX);
  download("executions.csv", toCsv(toRows(executions)), "text/csv;charset=utf-8");
  const count = plural(executions.length, "execution");
  if (cursor) toast(`Exported only the first ${count}. Filter by time for the rest.`, "danger");
  else toast(`Exported ${count}.`);
}

/** Download all executions that match `query`, not only those on the page. */
export function ExportButton({ query }: { query: Query }) {
  const action = useMutation({
    mutationFn: exportExecutions,
    onError: (error) => toast(`Nothing was exported. ${error.message}`, "danger"),
  });
  return (
    <Button
      icon={Download}
      busy={action.isPending}
      tooltip={`Downloads all matches, up to ${formatCount(ROWS_MAX)}.`}
      onClick={() => action.mutate(query)}
    >
      {action.isPending ? "Exporting…" : "Export CSV"}
    </Button>
  );
}
