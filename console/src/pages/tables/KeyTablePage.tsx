import { Plus, RefreshCw, Table2 } from "lucide-react";
import { useState } from "react";
import { useParams } from "wouter";
import { ApiError, request } from "@/api/client";
import type { Schema } from "@/api/client";
import { parseJson } from "@/api/json";
import { usePages } from "@/api/paging";
import { READ_ONCE } from "@/api/queries";
import { SiteSharing } from "@/pages/sites/SiteSharing";
import { ActionButton, ActionDialog, Button, Card, DataTable, EmptyState, useUrlState } from "@/ui";
import { Masked, Page, TextField, Time } from "@/ui";
import { DialogButton } from "@/ui/DialogButton";
import { JsonField } from "@/ui/JsonField";
import { Paged } from "@/ui/Paged";
import { placeName } from "@/ui/siteNames";

type Table = { environment: string; table: string };

const ROW = "/tables/{environment}/{table}/{key}";
const PREVIEW_LENGTH = 200;
const NO_ROWS = (
  <EmptyState icon={Table2} title="This table has no rows">
    Add one here, or write one with a <code>table.put</code> step.
  </EmptyState>
);

export default function KeyTablePage() {
  const { environment, table } = useParams<Table>();
  const [site] = useUrlState("site");
  return (
    <Page
      title={table}
      parent={{ label: "Tables", href: "/tables" }}
      description={`A key table in ${placeName({ environment, site })}.`}
    >
      <SiteSharing of={{ environment, site }}>
        <Masked what="rows" environment={environment}>
          <Rows path={{ environment, table }} site={site} />
        </Masked>
      </SiteSharing>
    </Page>
  );
}

function preview(value: unknown): string {
  const text = JSON.stringify(value);
  return text.length > PREVIEW_LENGTH ? `${text.slice(0, PREVIEW_LENGTH)}…` : text;
}

function Rows({ path, site }: { path: Table; site: string }) {
  const { environment } = path;
  const query = usePages("/tables/{environment}/{table}", { path, site }, READ_ONCE);
  const refresh = () => void query.refetch();
  const edit = (row?: Schema<"RowShape">) => (
    <DialogButton
      small
      icon={row ? undefined : Plus}
      need={{ permission: "row.put", environment }}
      dialog={(onClose) => <RowDialog {...{ path, site, row, refresh, onClose }} />}
    >
      {row ? "Edit" : "Add row"}
    </DialogButton>
  );
  const remove = (key: string) => (
    <ActionButton
      small
      isDestructive
      need={{ permission: "row.delete", environment }}
      label="Delete"
      title={`Delete the row ${key}?`}
      done="The row is deleted."
      run={(reason) =>
        request("delete", ROW, { path: { ...path, key }, site, reason }).finally(refresh)
      }
    >
      <p>The row cannot be recovered. Processes that look up this key find nothing.</p>
    </ActionButton>
  );
  const actions = (
    <>
      <Button small icon={RefreshCw} busy={query.isRefetching} onClick={refresh}>
        Refresh
      </Button>
      {edit()}
    </>
  );
  // A table disappears with its last row. The failed refresh still holds the rows it had before.
  if (query.data && query.error instanceof ApiError && query.error.status === 404) {
    return (
      <Card title="Rows" actions={actions} flush>
        {NO_ROWS}
      </Card>
    );
  }
  return (
    <Card title="Rows" actions={actions} flush>
      <Paged query={query}>
        {(rows) => (
          <DataTable
            label="Rows"
            rows={rows}
            rowKey={(row) => row.key}
            columns={[
              { header: "Key", cell: (row) => <code>{row.key}</code> },
              { header: "Value", cell: (row) => <code>{preview(row.value)}</code> },
              { header: "Changed", cell: (row) => <Time ms={row.changed_at_ms} /> },
              {
                header: "Actions",
                kind: "actions",
                cell: (row) => (
                  <>
                    {edit(row)}
                    {remove(row.key)}
                  </>
                ),
              },
            ]}
            empty={NO_ROWS}
          />
        )}
      </Paged>
    </Card>
  );
}

interface DialogProps {
  path: Table;
  site: string;
  row?: Schema<"RowShape">;
  refresh: () => void;
  onClose: () => void;
}

function RowDialog({ path, site, refresh, onClose, ...props }: DialogProps) {
  // A refresh must not replace the value that the write is compared with.
  const [row] = useState(props.row);
  const [key, setKey] = useState(row?.key ?? "");
  const [text, setText] = useState(row ? JSON.stringify(row.value, null, 2) : "");
  const save = (reason: string) => {
    if (!text.trim()) throw new Error('Enter a value, such as "text", 42 or {"id": 7}.');
    const value = parseJson(text);
    const body: Schema<"TableRowBody"> = row
      ? { value, unique: row.unique, if: "equals", equals: row.value }
      : { value, if: "absent" };
    return request("put", ROW, { path: { ...path, key }, site, body, reason }).finally(refresh);
  };
  return (
    <ActionDialog
      title={row ? `Edit the row ${key}` : "Add a row"}
      label="Save"
      done="The row is saved."
      run={save}
      onClose={onClose}
    >
      {!row && <TextField label="Key" required value={key} onChange={setKey} />}
      <JsonField
        label="Value (JSON)"
        hint={row && "If the row has changed since you loaded it, nothing is saved."}
        value={text}
        onChange={setText}
      />
    </ActionDialog>
  );
}
