import type { UseQueryResult } from "@tanstack/react-query";
import { Plus } from "lucide-react";
import type { ComponentProps, ReactNode } from "react";
import type { Need } from "@/api/permissions";
import { Card, DataTable, Loaded } from "@/ui";
import { DialogButton } from "@/ui/DialogButton";

interface Props<Row> extends Omit<ComponentProps<typeof DataTable<Row>>, "rows"> {
  description: string;
  query: UseQueryResult<Row[]>;
  create?: {
    label: string;
    need?: Need;
    disabledReason?: string;
    dialog: (close: () => void) => ReactNode;
  };
}

/** The content of a tab: an explanation, a button that creates an item, and the list. */
export function ListCard<Row>({ description, query, create, ...table }: Props<Row>) {
  return (
    <>
      <div className="row spread">
        <p className="muted">{description}</p>
        {create && (
          <DialogButton
            variant="primary"
            icon={Plus}
            need={create.need}
            disabledReason={create.disabledReason}
            dialog={create.dialog}
          >
            {create.label}
          </DialogButton>
        )}
      </div>
      <Card flush>
        <Loaded query={query}>{(rows) => <DataTable {...table} rows={rows} />}</Loaded>
      </Card>
    </>
  );
}
