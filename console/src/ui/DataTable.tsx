import { ArrowDown, ArrowUp } from "lucide-react";
import { useState } from "react";
import type { ReactNode } from "react";
import { Button } from "./Button";
import { formatCount } from "./format";
import { usePosition } from "./history";
import styles from "./Paged.module.css";

/** Rendering thousands of rows at once takes seconds. */
const ROWS_AT_ONCE = 100;

export interface Column<Row> {
  header: string;
  cell: (row: Row) => ReactNode;
  /** `actions` hides the header visually. */
  kind?: "number" | "actions";
  sortKey?: string;
  isHidden?: boolean;
}

interface Props<Row> {
  label: string;
  rows: readonly Row[];
  rowKey: (row: Row) => string;
  columns: readonly Column<Row>[];
  /** Shown instead of a table without rows. */
  empty: ReactNode;
  /** A `sortKey`, with a leading `-` for descending order. */
  sort?: string;
  onSort?: (sort: string) => void;
}

export function DataTable<Row>(props: Props<Row>) {
  const { label, rows, rowKey, empty, sort, onSort } = props;
  const columns = props.columns.filter(({ isHidden }) => !isHidden);
  const [shown, setShown] = usePosition(`rows of ${label}`, ROWS_AT_ONCE);
  const [count, setCount] = useState(rows.length);
  if (count !== rows.length) {
    setCount(rows.length);
    // A list that grows page by page already has its own button.
    if (count <= shown && rows.length <= count + ROWS_AT_ONCE)
      setShown(Math.max(shown, rows.length));
  }
  if (!rows.length) return empty;
  return (
    <div className="table" role="group" aria-label={label} tabIndex={0}>
      <table aria-label={label}>
        <thead>
          <tr>
            {columns.map(({ header, kind, sortKey }) => {
              const order =
                sortKey && sort === sortKey
                  ? "ascending"
                  : sortKey && sort === `-${sortKey}`
                    ? "descending"
                    : undefined;
              const Arrow = order === "ascending" ? ArrowUp : ArrowDown;
              return (
                <th key={header} scope="col" data-kind={kind} aria-sort={order}>
                  {sortKey && onSort ? (
                    <button
                      type="button"
                      onClick={() => onSort(order === "descending" ? sortKey : `-${sortKey}`)}
                    >
                      {header}
                      {order && <Arrow size={12} aria-hidden />}
                    </button>
                  ) : (
                    <span className={kind === "actions" ? "visually-hidden" : undefined}>
                      {header}
                    </span>
                  )}
                </th>
              );
            })}
          </tr>
        </thead>
        <tbody>
          {rows.slice(0, shown).map((row) => (
            <tr key={rowKey(row)}>
              {columns.map(({ header, kind, cell }) => (
                <td key={header} data-kind={kind}>
                  {cell(row)}
                </td>
              ))}
            </tr>
          ))}
        </tbody>
      </table>
      {rows.length > shown && (
        <div className={styles.more}>
          <Button small onClick={() => setShown(2 * shown)}>
            Show more rows ({formatCount(shown)} of {formatCount(rows.length)})
          </Button>
        </div>
      )}
    </div>
  );
}
