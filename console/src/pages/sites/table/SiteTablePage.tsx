import { Building2, Download, SearchX } from "lucide-react";
import { useState } from "react";
import { useParams } from "wouter";
import { request } from "@/api/client";
import { POLLED, useAction, useRead } from "@/api/queries";
import { SearchFilter } from "@/pages/executions/filters";
import {
  Button,
  Card,
  EmptyState,
  ErrorNotice,
  Loaded,
  Page,
  Tabs,
  useUnsaved,
  useUrlState,
} from "@/ui";
import { DialogButton } from "@/ui/DialogButton";
import { download } from "@/ui/download";
import { plural } from "@/ui/format";
import { AddSiteButton } from "../controls";
import { ChangesDialog, ImportButton } from "./ChangesDialog";
import { SettingsGrid } from "./SettingsGrid";
import { countEdits, selectRows, TABLE_ROUTE } from "./siteTable";
import type { Edits, SiteTable } from "./siteTable";
import { StateTable } from "./StateTable";
import styles from "./table.module.css";
import { TestSitesButton } from "./TestSitesButton";

export default function SiteTablePage() {
  const { name: environment } = useParams<{ name: string }>();
  const path = { environment };
  const query = useRead(TABLE_ROUTE, { path }, POLLED);
  const table = query.data;
  const exporting = useAction(async () => {
    const { csv } = await request("get", `${TABLE_ROUTE}/export`, { path });
    // The byte order mark makes Excel read UTF-8.
    download(`${environment}-sites.csv`, `\uFEFF${csv}`, "text/csv");
  });
  const connections = [...(table?.columns ?? []), ...(table?.other_columns ?? [])].flatMap(
    ({ connection }) => connection || [],
  );
  return (
    <Page
      title="Sites"
      parent={{ label: environment, href: `/environments/${environment}` }}
      description={`What each site of ${environment} reports, and its own addresses, values and credentials.`}
      actions={
        table?.attached && (
          <>
            <TestSitesButton environment={environment} connections={[...new Set(connections)]} />
            <Button
              icon={Download}
              need={{ permission: "process.export", environment }}
              busy={exporting.isPending}
              onClick={() => exporting.mutate()}
            >
              Export CSV
            </Button>
            <ImportButton environment={environment} />
            <AddSiteButton environment={environment} />
          </>
        )
      }
    >
      <ErrorNotice error={exporting.error} />
      <Loaded query={query}>{(table) => <Tables key={environment} table={table} />}</Loaded>
    </Page>
  );
}

function Tables({ table }: { table: SiteTable }) {
  const { environment } = table;
  const [tab, setTab] = useUrlState("tab", "state");
  const [search] = useUrlState("q");
  const [edits, setEdits] = useState<Edits>({});
  const rows = selectRows(table.rows, search);
  const empty = table.rows.length ? (
    <EmptyState icon={SearchX} title="No site matches">
      Change the search.
    </EmptyState>
  ) : (
    <EmptyState icon={Building2} title={`${environment} has no sites`}>
      {table.attached ? "Choose Add site." : "Attach the environment to sites on its page."}
    </EmptyState>
  );
  const state = (
    <Card flush>
      <StateTable {...{ rows, empty }} />
    </Card>
  );
  const settings = <SettingsGrid {...{ table, rows, empty, edits }} onEdit={setEdits} />;
  const count = countEdits(edits);
  useUnsaved(count > 0);
  return (
    <>
      <div className="filters" role="search">
        <SearchFilter name="q" label="Search" placeholder="Name, label, software or address" />
        <small>
          {search && `${rows.length} of `}
          {plural(table.rows.length, "site")}
        </small>
      </div>
      <Tabs
        label="Table of sites"
        value={tab}
        onChange={setTab}
        tabs={[
          { id: "state", label: "State", content: state },
          { id: "settings", label: "Addresses, values and credentials", content: settings },
        ]}
      />
      {count > 0 && (
        <div className={`card row spread ${styles.pending}`}>
          <span role="status">
            {plural(count, "unsaved change")} at {plural(Object.keys(edits).length, "site")}
          </span>
          <div className="row">
            <Button onClick={() => setEdits({})}>Discard</Button>
            <DialogButton
              variant="primary"
              dialog={(onClose) => (
                <ChangesDialog
                  {...{ environment, onClose }}
                  title={`Change the sites of ${environment}`}
                  input={{ cells: edits }}
                  onApplied={() => setEdits({})}
                />
              )}
            >
              Review changes
            </DialogButton>
          </div>
        </div>
      )}
    </>
  );
}
