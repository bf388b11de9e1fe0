import type { Process, Step } from "@/process/model";
import { Button, Notice } from "@/ui";
import { formatList } from "@/ui/format";
import { missingTables, withTransaction, writesOf } from "./separateWrites";
import type { Database } from "./tables";

interface Props {
  process: Process;
  /** One result of `separateWrites`. */
  group: readonly Step[];
  database: Database;
  onEdit: (change: (text: string) => string) => void;
}

/** Explain that a failure can leave half of a record in the database, and offer to prevent it. */
export function TransactionAdvice({ process, group, database, onEdit }: Props) {
  const [writes, missing] = [writesOf(group), missingTables(group, database)];
  const last = group.at(-1)!;
  return (
    <Notice tone="warning" title="These writes are not one transaction">
      <p>
        The steps {formatList(writes.map(({ id }) => id))} are committed separately. If {last.id}{" "}
        fails, the row in {String(writes[0]!.data.table)} stays.
      </p>
      {missing.length > 0 ? (
        <p>A transaction cannot create a table, so {formatList(missing)} must exist first.</p>
      ) : (
        <>
          {last.index < last.list.steps.length - 1 && (
            <p>The steps after a transaction receive each document as it entered it.</p>
          )}
          {writes.some(({ data }) => data.create || data.new_columns === "add") && (
            <p>In a transaction, the steps no longer create their tables or add columns.</p>
          )}
          <div className="row">
            <Button small onClick={() => onEdit((text) => withTransaction(text, process, group))}>
              Write them in one transaction
            </Button>
          </div>
        </>
      )}
    </Notice>
  );
}
