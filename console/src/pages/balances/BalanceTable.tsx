import type { Schema } from "@/api/client";
import { Badge, DataTable } from "@/ui";
import type { Column } from "@/ui";
import { formatCount } from "@/ui/format";

type Balance = Pick<Schema<"DayBalance">, "totals" | "lines">;
type Row = Schema<"BalanceCounts"> & Partial<Schema<"BalanceLine">>;

const COUNTS = [
  "read",
  "redriven",
  "split",
  "repeated",
  "delivered",
  "filtered",
  "rejected",
  "combined",
  "unwritten",
  "waiting",
  "failed",
  "unexplained",
] as const;
const ALWAYS_SHOWN = ["read", "delivered", "filtered", "rejected", "waiting"];

const capitalize = (word: string) => word.charAt(0).toUpperCase() + word.slice(1);

function countCell(row: Row, name: (typeof COUNTS)[number]) {
  const text = formatCount(row[name]);
  if (name === "unexplained" && row[name]) return <Badge tone="danger">{text}</Badge>;
  return row.role ? row[name] !== 0 && text : <strong>{text}</strong>;
}

/** Show the lines of a balance and its total. */
export function BalanceTable({ label, balance }: { label: string; balance: Balance }) {
  const rows: Row[] = [...balance.lines, balance.totals];
  const columns: Column<Row>[] = [
    {
      header: "Line",
      cell: ({ role, in_totals }) =>
        role ? `${capitalize(role)}${in_totals ? "" : " (not in total)"}` : <strong>Total</strong>,
    },
    { header: "Step", cell: (row) => row.step },
    { header: "System", cell: (row) => row.system },
    ...COUNTS.map((name): Column<Row> => ({
      header: name === "filtered" ? "Left out" : capitalize(name),
      kind: "number",
      cell: (row) => countCell(row, name),
      isHidden: !ALWAYS_SHOWN.includes(name) && rows.every((row) => !row[name]),
    })),
    {
      header: "Confirmed by target",
      kind: "number",
      cell: ({ confirmed }) => typeof confirmed === "number" && formatCount(confirmed),
      isHidden: balance.lines.every((line) => line.confirmed === null),
    },
  ];
  const hasSkipped = balance.lines.some(({ role, filtered }) => role === "target" && filtered);
  return (
    <>
      <DataTable
        label={label}
        rows={rows}
        rowKey={(row) => [row.role, row.step, row.system, row.in_totals].join()}
        columns={columns}
        empty={null}
      />
      {hasSkipped && (
        <p className="card-body muted">
          A target leaves out a record that was already sent, or for which it has nothing to change.
        </p>
      )}
    </>
  );
}
