import { keepPreviousData, useQuery } from "@tanstack/react-query";
import { useEffect, useRef, useState } from "react";
import { ApiError, request } from "@/api/client";
import { READ_ONCE, useRead } from "@/api/queries";
import { useCan } from "@/app/session";
import { DeployDialog } from "@/pages/environments/DeployDialog";
import { Button, Checkbox, Dialog, Loaded, Notice } from "@/ui";
import { formatList } from "@/ui/format";
import { baseAfterDeploying } from "../draft/bases";
import type { Workspace } from "../draft/workspace";
import { FilesWarning } from "../FilesWarning";
import { Findings } from "../Findings";
import type { Finding } from "../Findings";
import type { Acceptance } from "../replay/useAcceptance";
import type { ReplayedChange } from "../replay/useReplay";
import type { SampleData } from "../sampleData";
import { hasSync } from "../sync/requests";
import { StartDialog } from "../sync/StartDialog";
import { SyncPlan } from "../sync/SyncPlan";
import { withBuiltCase, withoutTests } from "../testCases";
import { DeployedDialog } from "./DeployedDialog";
import { FirstPlan } from "./FirstPlan";
import { Plan } from "./Plan";
import { reportOf, useMerge } from "./useMerge";
import { useSourceCheck } from "./useSourceCheck";
import { sharedChanges } from "./warnings";

interface Props {
  workspace: Workspace;
  isFromFiles: boolean;
  onOpenConnections: () => void;
  /** Called after deploying has added the changes of others to the draft. */
  onMerged: () => void;
  /** Return to the draft, with this sample data. */
  onUseData: (data: SampleData) => void;
  /** Return to the draft, with this step or the trigger selected. */
  onShowStep: (path: string | undefined) => void;
  onClose: () => void;
}

interface RawFinding {
  file: string;
  line: number;
  column: number;
  code?: string;
  where: string;
  what: string;
  hint: string;
}

function findingsOf(error: Error | null): Finding[] {
  const problem = error instanceof ApiError ? (error.problem as { findings?: RawFinding[] }) : {};
  return (problem.findings ?? []).map(({ where, what, hint, ...position }) => ({
    ...position,
    ...{ path: where, message: what, fix: hint },
  }));
}

/** Deploy a draft. After a process's first deployment, or any of a sync, show what to do next. */
export function DeployDraftDialog(props: Props) {
  const isReadyToStart = useRef(false);
  const [isDeployed, setDeployed] = useState(false);
  if (isDeployed && hasSync(props.workspace))
    return <StartDialog draft={props.workspace} onClose={props.onClose} />;
  if (isDeployed) return <DeployedDialog workspace={props.workspace} onClose={props.onClose} />;
  return (
    <ReviewDialog
      {...props}
      onReadyToStart={() => (isReadyToStart.current = true)}
      onClose={() => (isReadyToStart.current ? setDeployed(true) : props.onClose())}
    />
  );
}

/** Review the plan, and deploy only if the active version is still the one that it compared with. */
function ReviewDialog(props: Props & { onReadyToStart: () => void }) {
  const { workspace, isFromFiles, onOpenConnections, onReadyToStart, onClose } = props;
  const { environment, process, base_version, base_files, sample_data: data, edit } = workspace;
  const [triggerOn, setTriggerOn] = useState<boolean>();
  const merge = useMerge(environment);
  const [isNew, setNew] = useState(false);
  const isSync = hasSync(workspace);
  const source = useSourceCheck(workspace, isNew && !isSync, props.onUseData);
  const { files } = source;
  const body = { files, base_version, base_files, ...merge.body };
  const [changesOthers, setChangesOthers] = useState(false);
  const query = { environment, process, trigger_on: triggerOn };
  const planning = useQuery({
    queryKey: ["deployment plan", query, body],
    queryFn: ({ signal }) => request("post", "/apply/plan", { query, body, signal }),
    placeholderData: keepPreviousData,
    refetchOnWindowFocus: false,
    gcTime: 0,
  });
  const title = `Deploy ${process} to ${environment}`;
  const plan = planning.data;
  const planned = plan?.processes[0];
  if (planned && isNew !== !planned.active_version) setNew(!isNew);
  const mayList = useCan()({ permission: "connection.list", environment });
  const dependencies = useRead(
    "/environments/{environment}/dependencies",
    { path: { environment } },
    { ...READ_ONCE, enabled: mayList && !!plan?.left_alone.length && plan.settings.length > 0 },
  );

  const isApproved = !!data.requestedVersion && planned?.active_version === data.requestedVersion;
  useEffect(() => {
    if (!isApproved) return;
    edit(({ sample_data: { requestedVersion, requestedBase, ...sample_data } }) =>
      requestedVersion
        ? { base_version: requestedVersion, base_files: requestedBase, sample_data }
        : {},
    );
  }, [isApproved, edit]);

  if (!plan || !planned) {
    const findings = findingsOf(planning.error);
    const isAboutConnections = findings.some(({ file }) =>
      /^(connections|environments)/.test(file),
    );
    const action = isAboutConnections && (
      <Button small onClick={onOpenConnections}>
        Edit connections
      </Button>
    );
    return (
      <Dialog title={title} size="wide" onClose={onClose}>
        <Findings
          title="Fix these errors before you deploy"
          {...{ findings, action }}
          editor={{ files, onSelect: props.onShowStep }}
        />
        {!findings.length && <Loaded query={planning}>{() => null}</Loaded>}
        {merge.show(reportOf(planning.error))}
        <div className="row end">
          <Button onClick={onClose}>Back to the draft</Button>
        </div>
      </Dialog>
    );
  }

  const { version, active_version: active } = planned;
  const hasTrigger = planned.has_trigger || Boolean(planned.listener);
  if (!active && hasTrigger && triggerOn === undefined) setTriggerOn(true);
  const uses = (dependencies.data?.items ?? []).flatMap((item) =>
    item.connections.map(({ connection }) => ({ process: item.process, connection })),
  );
  const shared = sharedChanges(plan.settings, uses, process);
  const isUnconfirmed =
    source.isBlocked ||
    Boolean(plan.conflicts?.length) ||
    (shared.processes.length > 0 && !changesOthers);

  const change: ReplayedChange = {
    candidate: { environment, files: withoutTests({ ...files, ...plan.merged_files }) },
    subjects:
      active && (version !== active || plan.settings.length) && !plan.conflicts?.length
        ? [{ process }]
        : [],
    saveTest: (built) => edit(({ files }) => ({ files: withBuiltCase(files, built) })),
  };

  async function deploy(reason: string, _tests: unknown, acceptance: Acceptance) {
    const paths = plan?.version_paths ?? [];
    if (plan?.needs_approval) {
      const requestedBase = baseAfterDeploying({ files, base_files }, paths);
      edit(({ sample_data }) => ({
        files,
        sample_data: { ...sample_data, requestedVersion: version, requestedBase },
      }));
    }
    const expecting = { ...query, instead_of: active || "none" };
    await request("post", "/apply", {
      query: expecting,
      body: { ...body, ...acceptance },
      reason,
    }).catch((error) => {
      if (error instanceof ApiError && error.problem.code === "conflict") void planning.refetch();
      throw error;
    });
    const merged = { ...files, ...plan?.merged_files };
    const base = baseAfterDeploying({ files: merged, base_files }, paths);
    edit(() => ({ base_version: version, files: merged, base_files: base }));
    if (plan?.kept?.length) props.onMerged();
    if (!active || isSync) onReadyToStart();
    // The plan has already shown the warnings.
    return { warnings: [] };
  }

  return (
    <DeployDialog
      environment={environment}
      {...{ title, change, onClose }}
      label="Deploy"
      done={`${process} is deployed in ${environment}.`}
      rule={plan.needs_approval ? ["approval"] : []}
      isBlocked={planning.isFetching || dependencies.isLoading || !plan.changes || isUnconfirmed}
      run={deploy}
    >
      {!plan.changes && <Notice tone="success">This draft is already deployed.</Notice>}
      {merge.show(plan)}
      {isFromFiles && <FilesWarning />}
      {source.notice}
      {isSync && (
        <SyncPlan {...{ environment, process }} files={{ ...files, ...plan.merged_files }} />
      )}
      {active ? (
        <Plan {...{ workspace, plan, planned }} />
      ) : (
        <FirstPlan {...{ workspace, plan, planned }} />
      )}
      {hasTrigger && (
        <Checkbox
          label={`${planned.trigger_was_on ? "Keep" : "Switch"} the trigger on, so that it starts executions`}
          checked={triggerOn ?? planned.trigger_on}
          onChange={setTriggerOn}
        />
      )}
      {shared.processes.length > 0 && (
        <Notice tone="warning" title="Other processes use the same connection">
          <p>
            To leave them as they are, remove {formatList(shared.connections)} from the draft under
            Connections, and add a connection with another name.
          </p>
          <Checkbox
            label={`Change ${formatList(shared.connections)} for ${formatList(shared.processes)} too`}
            checked={changesOthers}
            onChange={setChangesOthers}
          />
        </Notice>
      )}
    </DeployDialog>
  );
}
