import type { ReactNode } from "react";
import { DataTable, Time } from "@/ui";
import type { Column } from "@/ui";
import { Duration, ErrorCell, ExecutionLink, ProcessName } from "./cells";
import { labelOf, problemCounts } from "./execution";
import type { Execution } from "./execution";
import { ExecutionState } from "./ExecutionState";
import styles from "./executions.module.css";

function problem(row: Execution): ReactNode {
  if (row.error || row.error_code) {
    return <ErrorCell step={row.step} code={row.error_code} text={row.error ?? ""} />;
  }
  // The current owner's open requests are only in flight.
  const doubt = row.doubts.find((one) => row.state !== "ASSIGNED" || one.token !== row.token);
  if (doubt) return <ErrorCell step={doubt.step} text="The outcome is unknown." />;
  return problemCounts(row);
}

const COLUMNS: Column<Execution>[] = [
  {
    header: "Execution",
    cell: (row) => (
      <span className={styles.lines}>
        <ExecutionLink id={row.id} />
        <small className={`truncate ${styles.keys}`} title={labelOf(row)}>
          {labelOf(row)}
        </small>
      </span>
    ),
  },
  { header: "State", sortKey: "state", cell: (row) => <ExecutionState {...row} /> },
  { header: "Process", sortKey: "process", cell: (row) => <ProcessName {...row} /> },
  { header: "Problem", cell: problem },
  { header: "Node", cell: (row) => row.node },
  { header: "Accepted", sortKey: "accepted", cell: (row) => <Time ms={row.accepted_at_ms} /> },
  {
    header: "Duration",
    sortKey: "duration",
    kind: "number",
    cell: (row) => <Duration execution={row} />,
  },
];

interface Props {
  label: string;
  rows: Execution[];
  empty: ReactNode;
  sort?: string;
  onSort?: (sort: string) => void;
}

export function ExecutionTable(props: Props) {
  return <DataTable {...props} rowKey={(row) => row.id} columns={COLUMNS} />;
}
