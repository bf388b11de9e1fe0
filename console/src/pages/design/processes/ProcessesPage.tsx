import { Import, Plus, SearchX, Workflow } from "lucide-react";
import { lazy, Suspense } from "react";
import { Link } from "wouter";
import { useAll } from "@/api/paging";
import { SITE } from "@/api/site";
import { useCan } from "@/app/session";
import { processHref } from "@/pages/executions/links";
import { OtherVersions } from "@/pages/sites/places";
import { Button, Card, DataTable, EmptyState, ErrorNotice, Loaded, Page } from "@/ui";
import { LinkButton, TextField, Time, useUrlState } from "@/ui";
import { EnvironmentFilter } from "@/ui/EnvironmentFilter";
import { Subject } from "@/ui/Subject";
import { DraftTable } from "./DraftTable";
import { ProcessState, SOURCES, useTriggerNames } from "./status";

const NewProcessDialog = lazy(() => import("./new/NewProcessDialog"));

export default function ProcessesPage() {
  const can = useCan();
  const [search, setSearch] = useUrlState("q");
  const [environment] = useUrlState("environment");
  const [creating, setCreating] = useUrlState("new");
  const triggerName = useTriggerNames();
  const processes = useAll("/processes");
  const enabled = can({ permission: "draft.list", anywhere: true });
  const drafts = useAll("/drafts", {}, { enabled });
  const deployed = (processes.data ?? [])
    .filter((each) => !each.deleted_at_ms)
    .sort((a, b) => a.process.localeCompare(b.process));
  const matches = (item: { environment: string; process: string }) =>
    item.process.includes(search.trim().toLowerCase()) &&
    (!environment || item.environment === environment);
  const shownDrafts = drafts.data?.filter(matches) ?? [];
  const newProcess = (label: string) => (
    <Button
      variant="primary"
      icon={Plus}
      need={{ permission: "draft.create", anywhere: true }}
      onClick={() => setCreating("1")}
    >
      {label}
    </Button>
  );
  const empty = deployed.length ? (
    <EmptyState icon={SearchX} title="No deployed process matches">
      Change the search, or choose another environment.
    </EmptyState>
  ) : (
    <EmptyState
      icon={Workflow}
      title="No process is deployed"
      action={newProcess("Design a process")}
    >
      A process is a trigger and a series of steps. Design one here, or deploy files with{" "}
      <code>molecule apply</code>.
    </EmptyState>
  );
  return (
    <Page
      coversSites
      title="Processes"
      description={
        SITE
          ? "The processes that are deployed at this site."
          : "The processes that are deployed, and the drafts that are being designed."
      }
      actions={
        <>
          {!SITE && can({ permission: "process.design", anywhere: true }) && (
            <LinkButton icon={Import} href="/processes/import">
              Import from Boomi
            </LinkButton>
          )}
          {newProcess("New process")}
        </>
      }
    >
      <div className="filters">
        <TextField
          label="Search"
          type="search"
          placeholder="Process name"
          value={search}
          onChange={setSearch}
        />
        <EnvironmentFilter />
      </div>
      <ErrorNotice error={drafts.error} retry={drafts.refetch} />
      {shownDrafts.length > 0 && (
        <Card title="Drafts" flush>
          <DraftTable drafts={shownDrafts} deployed={deployed} />
        </Card>
      )}
      <Card title="Deployed" flush>
        <Loaded query={processes}>
          {() => (
            <DataTable
              label="Deployed processes"
              rows={deployed.filter(matches)}
              rowKey={processHref}
              empty={empty}
              columns={[
                {
                  header: "Process",
                  cell: (row) => <Link href={processHref(row)}>{row.process}</Link>,
                },
                { header: "Environment", cell: (row) => row.environment },
                {
                  header: "State",
                  cell: (row) => (
                    <>
                      <ProcessState deployment={row} />
                      <OtherVersions sites={row.sites} />
                    </>
                  ),
                },
                { header: "Trigger", cell: triggerName },
                { header: "Source", cell: (row) => SOURCES[row.source ?? "files"] },
                { header: "Last change", cell: (row) => <Time ms={row.activated_at_ms} /> },
                { header: "Changed by", cell: (row) => <Subject name={row.actor} /> },
              ]}
            />
          )}
        </Loaded>
      </Card>
      <Suspense>
        {creating && !SITE && processes.data && (
          <NewProcessDialog
            {...{ environment, deployed }}
            template={creating}
            onClose={() => setCreating("")}
          />
        )}
      </Suspense>
    </Page>
  );
}
