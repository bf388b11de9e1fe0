import { Inbox, SearchX } from "lucide-react";
import { useRead } from "@/api/queries";
import { SITE } from "@/api/site";
import { useCan, useShares } from "@/app/session";
import { SkippedInput } from "@/pages/triggers/SkippedInput";
import { Card, EmptyList, LinkButton, Page, Select, STATES, useUrlState } from "@/ui";
import { Paged } from "@/ui/Paged";
import { PARKED, UNFINISHED, useExecutions } from "./execution";
import { ExecutionTable } from "./ExecutionTable";
import { ExportButton } from "./ExportButton";
import { LinkedFilter, ScopeFilters, SearchFilter, useScope } from "./filters";
import { keyFilter, RecordJourneys, TraceButtons } from "./RecordJourneys";
import { RunProcessButton } from "./RunProcessButton";

const STATE_OPTIONS = [
  { value: "", label: "All states" },
  { value: UNFINISHED.join(), label: "Unfinished" },
  { value: PARKED.join(), label: "Needs an operator" },
  ...Object.entries(STATES).map(([value, { label }]) => ({ value, label })),
];

export default function ExecutionsPage() {
  const can = useCan();
  const scope = useScope();
  const [text] = useUrlState("q");
  const [state, setState] = useUrlState("state");
  const [step] = useUrlState("step");
  const [errorCode] = useUrlState("error_code");
  const [superseded] = useUrlState("superseded");
  const [sort, setSort] = useUrlState("sort", "-accepted");
  const isKnownState = STATE_OPTIONS.some(({ value }) => value === state);
  const shares = useShares();
  const isShared = shares("business_keys") && shares("error_messages");
  const readsPayloads = isShared && can({ permission: "payload.read", anywhere: true });

  const traces =
    shares("business_keys") &&
    can({ permission: "payload.read", anywhere: true }) &&
    can({ permission: "execution.timeline", anywhere: true });
  const q = text.trim();
  const place = { environment: scope.environment, process: scope.process };
  const tracked = useRead("/records", { query: place }, { enabled: traces && q !== "" });
  const names = tracked.data?.tracked_keys ?? [];
  // An error text may also have the form NAME=VALUE.
  const key = names.some((name) => q.startsWith(`${name}=`)) ? keyFilter(q) : undefined;
  const filters = { ...scope, ...(key ?? { q }), state, step, error_code: errorCode, superseded };
  const executions = useExecutions({ ...filters, sort, limit: 50 });

  const empty = Object.values(filters).some(Boolean) ? (
    <EmptyList
      route="/executions"
      icon={SearchX}
      title="No execution matches"
      action={<LinkButton href="/executions">Clear the filters</LinkButton>}
    >
      {readsPayloads
        ? "Business keys are the fields that a process lists under options.track."
        : !isShared
          ? `Business keys and error text are not shared by ${SITE}, so search by execution ID.`
          : "Searching business keys and error text needs the permission payload.read."}
    </EmptyList>
  ) : (
    <EmptyList
      route="/executions"
      icon={Inbox}
      title="Nothing has run yet"
      action={
        can({ permission: "process.list", anywhere: true }) && (
          <LinkButton href="/processes">Open processes</LinkButton>
        )
      }
    >
      An execution is one run of a process. Deploy a process, then run it or turn on its trigger.
    </EmptyList>
  );

  return (
    <Page
      coversSites
      title="Executions"
      description="Every run of a process, on any node."
      actions={
        <>
          <ExportButton query={{ ...filters, sort }} />
          <RunProcessButton
            variant="primary"
            environment={scope.environment}
            process={scope.process}
          />
        </>
      }
    >
      <div className="filters" role="search">
        <SearchFilter
          name="q"
          label="Search"
          placeholder={
            readsPayloads ? "Execution ID, file, business key or error text" : "Execution ID"
          }
        />
        <Select
          label="State"
          value={state}
          onChange={setState}
          options={isKnownState ? STATE_OPTIONS : [...STATE_OPTIONS, state]}
        />
        <ScopeFilters />
        <LinkedFilter name="step" label="Step" />
        <LinkedFilter name="error_code" label="Error code" />
        <LinkedFilter
          name="superseded"
          label="Already retried"
          names={{ true: "yes", false: "no" }}
        />
      </div>
      {traces &&
        q &&
        (keyFilter(q) ? (
          <RecordJourneys text={q} scope={place} />
        ) : (
          <TraceButtons text={q} names={names} />
        ))}
      <SkippedInput {...place} />
      <Card flush>
        <Paged query={executions}>
          {(rows) => (
            <ExecutionTable label="Executions" {...{ rows, empty, sort }} onSort={setSort} />
          )}
        </Paged>
      </Card>
    </Page>
  );
}
