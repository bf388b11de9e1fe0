import { Activity, PackageX } from "lucide-react";
import { Link, useParams } from "wouter";
import type { Schema } from "@/api/client";
import { useAll } from "@/api/paging";
import { useRead } from "@/api/queries";
import { NOT_SHARED, SITE } from "@/api/site";
import { useCan } from "@/app/session";
import { Guarantees } from "@/designer/guarantees/Guarantees";
import { ProcessDiagram } from "@/diagram/ProcessDiagram";
import { FailureButton } from "@/pages/alerts/FailureDialog";
import { useExecutions } from "@/pages/executions/execution";
import { ExecutionTable } from "@/pages/executions/ExecutionTable";
import { processHref } from "@/pages/executions/links";
import { RunProcessButton } from "@/pages/executions/RunProcessButton";
import { HubOrders } from "@/pages/sites/Orders";
import { OtherVersions, SiteStates } from "@/pages/sites/places";
import { RefusedInputLink } from "@/pages/triggers/RefusedInputLink";
import { SkippedInput } from "@/pages/triggers/SkippedInput";
import { DeployedWebhook } from "@/pages/triggers/webhook/DeployedWebhook";
import { Badge, Card, EmptyList, EmptyState, Facts, LinkButton, Loaded, Notice, Page } from "@/ui";
import { Tabs, Time, useUrlState } from "@/ui";
import { Subject } from "@/ui/Subject";
import { versionName } from "@/ui/Version";
import { fieldsAt, findFile, pathsIn } from "../files";
import { SyncCard } from "../sync/SyncCard";
import { PauseButton, TriggerSwitch, UndeployButton } from "./controls";
import { EditButton, TestFromDialog } from "./editing";
import styles from "./processes.module.css";
import { ReplicatedTables } from "./ReplicatedTables";
import { ProcessState, SOURCES, useTriggerNames } from "./status";
import type { Deployment } from "./status";
import { Versions } from "./Versions";

const PARENT = { label: "Processes", href: "/processes" };
const EXECUTIONS_SHOWN = 8;
/** No event announces a change of a trigger's health. */
const HEALTH_POLL_MS = 5_000;

export default function ProcessPage() {
  const { environment = "", name: process = "" } = useParams();
  const [execution, setExecution] = useUrlState("test-from");
  const query = useAll("/processes", { query: { process } }, { refetchInterval: HEALTH_POLL_MS });
  const all = query.data?.filter((each) => each.process === process && !each.deleted_at_ms) ?? [];
  const deployment = all.find((each) => each.environment === environment);
  return (
    <>
      {deployment ? (
        <Deployed deployment={deployment} others={all.filter((each) => each !== deployment)} />
      ) : (
        <Page title={process} parent={PARENT}>
          <Loaded query={query}>
            {() => (
              <EmptyState
                icon={PackageX}
                title={`This process is not deployed in ${environment}`}
                action={<LinkButton href="/processes">Show all processes</LinkButton>}
              >
                It may have been undeployed, or it may exist only as a draft.
              </EmptyState>
            )}
          </Loaded>
        </Page>
      )}
      {execution && query.data && !SITE && (
        <TestFromDialog
          {...{ environment, process, execution, deployment }}
          onClose={() => setExecution("")}
        />
      )}
    </>
  );
}

function Deployed({ deployment, others }: { deployment: Deployment; others: Deployment[] }) {
  const { environment, process, version, replicates, sites } = deployment;
  const can = useCan();
  const triggerName = useTriggerNames(deployment.process);
  const mayRead = can({ permission: "version.read", environment, process });
  const sources = useRead(
    "/processes/{process}/versions/{version}",
    { path: { process, version } },
    { enabled: mayRead, staleTime: "static" },
  );
  const files = sources.data?.files ?? {};
  const path = findFile(files, "processes", process) ?? "";
  const { description, owner } = fieldsAt(files[path]);
  const hasTrigger = deployment.has_trigger || Boolean(deployment.listener);
  return (
    <Page
      coversSites
      title={process}
      parent={PARENT}
      description={String(description ?? "")}
      status={
        <>
          <Badge>{environment}</Badge>
          <ProcessState deployment={deployment} />
        </>
      }
      actions={
        <>
          <UndeployButton deployment={deployment} />
          {!SITE && <FailureButton {...{ environment, process }} />}
          <PauseButton deployment={deployment} />
          {!replicates && <RunProcessButton {...{ environment, process }} />}
          <EditButton deployment={deployment} />
        </>
      }
    >
      {sites && (
        <HubOrders
          only={(order) =>
            order.environment === environment &&
            order.kind !== "connection" &&
            order.name === process
          }
        />
      )}
      {deployment.paused && (
        <Notice tone="warning" title="New executions wait until the process is resumed">
          Paused by <Subject name={deployment.paused_by} /> <Time ms={deployment.paused_at_ms} />.{" "}
          {deployment.pause_reason}
        </Notice>
      )}
      {deployment.trigger_state === "failing" && (
        <Notice
          tone="danger"
          title={`The trigger is failing${deployment.site ? ` at ${deployment.site}` : ""}`}
        >
          {deployment.site && <code>{deployment.trigger_last_error_code} </code>}
          {deployment.trigger_last_error}
        </Notice>
      )}
      {deployment.trigger_refusing && (
        <Notice
          tone="warning"
          title={`The trigger refused its latest input${deployment.site ? ` at ${deployment.site}` : ""}`}
        >
          {deployment.site && <code>{deployment.trigger_last_refusal_code} </code>}
          {deployment.trigger_last_refusal}{" "}
          <RefusedInputLink {...deployment} code={deployment.trigger_last_refusal_code} />
        </Notice>
      )}
      {hasTrigger && <SkippedInput {...{ environment, process }} />}
      {replicates && can({ permission: "trigger.read", environment, process }) && (
        <ReplicatedTables {...{ environment, process, sites }} />
      )}
      {["trigger.list", "trigger.read"].every((permission) =>
        can({ permission, environment, process }),
      ) && <SyncCard key={`${environment}/${process}`} {...{ environment, process, sites }} />}
      <div className={SITE ? undefined : styles.definition}>
        {!SITE && (
          <Card>
            {mayRead ? (
              <Loaded query={sources}>
                {(data) => <Definition sources={data} {...{ environment, path }} />}
              </Loaded>
            ) : (
              <Notice>You need the permission version.read to see the steps.</Notice>
            )}
          </Card>
        )}
        <Card
          title="Active version"
          actions={hasTrigger && sources.data && <TriggerSwitch {...{ deployment, files }} />}
        >
          <Facts
            items={{
              Version: (
                <span title={version}>{versionName(version, deployment.version_number)}</span>
              ),
              Source: SOURCES[deployment.source ?? "files"],
              "Last change": <Time ms={deployment.activated_at_ms} />,
              "Changed by": <Subject name={deployment.actor} />,
              Trigger: triggerName(deployment),
              Sites: sites && (
                <>
                  <SiteStates sites={sites} />
                  <OtherVersions sites={sites} />
                </>
              ),
              Definition: SITE && <span className="muted">{NOT_SHARED}</span>,
              Owner: String(owner ?? ""),
              Connections: pathsIn(files, "connections")
                .map((each) => fieldsAt(files[each]).connection)
                .join(", "),
              "Also in": others.length > 0 && (
                <span className="row">
                  {others.map((each) => (
                    <Link key={each.environment} href={processHref(each)}>
                      {each.environment}
                    </Link>
                  ))}
                </span>
              ),
            }}
          />
          {deployment.listener && can({ permission: "trigger.list", environment, process }) && (
            <DeployedWebhook {...{ environment, process }} />
          )}
        </Card>
      </div>
      {!SITE && !!sources.data?.guarantees?.length && (
        <Card title="Guarantees">
          <Guarantees lines={sources.data.guarantees} />
        </Card>
      )}
      {can({ permission: "execution.list", environment, process }) && (
        <RecentExecutions {...{ environment, process }} />
      )}
      {!SITE && <Versions deployment={deployment} />}
    </Page>
  );
}

interface DefinitionProps {
  sources: Schema<"VersionSources">;
  environment: string;
  path: string;
}

function Definition({ sources, environment, path }: DefinitionProps) {
  const [tab, setTab] = useUrlState("tab", "diagram");
  const text = sources.files[path] ?? "";
  const yaml = (
    <pre className="code" role="group" aria-label={path} tabIndex={0}>
      {text}
    </pre>
  );
  return (
    <Tabs
      label="Definition"
      value={tab}
      onChange={setTab}
      tabs={[
        {
          id: "diagram",
          label: "Diagram",
          content: <ProcessDiagram {...{ text, environment }} files={sources.files} height={480} />,
        },
        { id: "yaml", label: "YAML", content: yaml },
      ]}
    />
  );
}

function RecentExecutions(scope: { environment: string; process: string }) {
  const query = useExecutions({ ...scope, limit: EXECUTIONS_SHOWN });
  const empty = (
    <EmptyList route="/executions" icon={Activity} title="No executions yet">
      Choose Run to start one, or wait for the trigger.
    </EmptyList>
  );
  return (
    <Card
      flush
      title="Recent executions"
      actions={<Link href={`/executions?${new URLSearchParams(scope)}`}>Show all</Link>}
    >
      <Loaded query={query}>
        {(rows) => <ExecutionTable label="Recent executions" {...{ rows, empty }} />}
      </Loaded>
    </Card>
  );
}
