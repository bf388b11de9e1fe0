import { FileX, Import, Plug, Rocket } from "lucide-react";
import { useCallback, useState } from "react";
import { useParams } from "wouter";
import { ApiError } from "@/api/client";
import { useAll } from "@/api/paging";
import { READ_ONCE, useRead } from "@/api/queries";
import { DeployContext, EditConnectionsContext, ImportApiContext } from "@/designer/forms/context";
import { SoughtStepContext } from "@/designer/forms/context";
import type { NewConnectionRequest } from "@/designer/forms/context";
import { DraftEntriesContext, hasOwner } from "@/designer/forms/invalidEntries";
import type { DraftEntry } from "@/designer/forms/invalidEntries";
import { processHref } from "@/pages/executions/links";
import { parseProcess } from "@/process/model";
import { Badge, Button, EmptyState, LinkButton, Loaded, Notice, Page } from "@/ui";
import { formatList } from "@/ui/format";
import { useUnsaved } from "@/ui/unsaved";
import { DeployDraftDialog } from "../deploy/DeployDraftDialog";
import { InvalidEntriesDialog } from "../deploy/InvalidEntriesDialog";
import { hasTakenName } from "../renames";
import { isPlaceholder, listConnections } from "./connections";
import { ConnectionsDialog } from "./ConnectionsDialog";
import { DraftProcesses } from "./DraftProcesses";
import { DiscardButton, DownloadButton } from "./fileActions";
import { ImportApiDialog } from "./ImportApiDialog";
import { SaveProblem, SaveStatus } from "./saving";
import { useAutosave } from "./useAutosave";
import { useTrackedEdit } from "./useTrackedEdit";
import { ValuesButton } from "./ValuesButton";
import type { Draft } from "./useAutosave";

const PARENT = { label: "Processes", href: "/processes" };

export default function DraftPage() {
  const { id = "" } = useParams();
  const target = { path: { draft: id }, query: { fresh: true } };
  const query = useRead("/drafts/{draft}", target, READ_ONCE);
  if (query.data) return <OpenDraft key={id} draft={query.data} />;
  return (
    <Page title="Draft" parent={PARENT}>
      {query.error instanceof ApiError && query.error.status === 404 ? (
        <EmptyState
          icon={FileX}
          title="This draft does not exist"
          action={<LinkButton href="/processes">Show all drafts</LinkButton>}
        >
          It may have been discarded.
        </EmptyState>
      ) : (
        <Loaded query={query}>{() => null}</Loaded>
      )}
    </Page>
  );
}

function OpenDraft({ draft }: { draft: Draft }) {
  const [state, autosave] = useAutosave(draft);
  const [resets, setResets] = useState(0);
  const [dialog, setDialog] = useState<"connections" | "import" | "deploy">();
  const [request, setRequest] = useState<NewConnectionRequest>();
  const [sought, seek] = useState<{ path?: string }>();
  const edit = useTrackedEdit(autosave, state.content, draft.environment);
  const workspace = { ...state.content, environment: draft.environment, edit };
  const { environment, process, files } = workspace;
  const [entries, setEntries] = useState<readonly DraftEntry[]>([]);
  const invalid = entries.filter((each) => hasOwner(each, parseProcess(files[each.file] ?? "")));
  useUnsaved(invalid.length > 0 || undefined);
  const namesake = useAll("/processes", { query: { process } }).data?.find(
    (each) => each.environment === environment && each.process === process && !each.deleted_at_ms,
  );
  const nameRefusal =
    namesake && hasTakenName(state.content, namesake.version)
      ? `${environment} already has another process named ${process}. Choose a different name.`
      : undefined;
  const active = nameRefusal ? undefined : namesake;
  const isFromFiles = Boolean(active && active.source !== "console");
  const unset = listConnections(files, environment)
    .filter(({ address }) => isPlaceholder(address))
    .map(({ name }) => name);
  const editConnections = useCallback((wanted?: NewConnectionRequest) => {
    setRequest(wanted);
    setDialog("connections");
  }, []);
  const openConnections = () => editConnections();
  const importApi = () => setDialog("import");
  const deploy = () => setDialog("deploy");
  const whyNotDeployable =
    state.status === "conflict"
      ? "Choose a version of the draft first."
      : (nameRefusal ??
        (unset[0] && `In Connections, set the address of ${unset[0]} or remove it.`));
  const close = () => setDialog(undefined);
  function showStep(path: string | undefined) {
    seek({ path });
    close();
  }
  return (
    <Page
      fill
      title={process}
      parent={PARENT}
      status={
        <>
          <Badge tone="accent">Draft for {environment}</Badge>
          {isFromFiles && <Badge tone="warning">Deployed from files</Badge>}
          <SaveStatus status={state.status} />
        </>
      }
      actions={
        <>
          {active && (
            <LinkButton href={processHref(active)} variant="quiet">
              View deployed
            </LinkButton>
          )}
          <DiscardButton id={draft.id} {...{ workspace, autosave }} />
          <DownloadButton workspace={workspace} />
          <Button icon={Import} onClick={importApi}>
            Import API
          </Button>
          <ValuesButton workspace={workspace} />
          <Button icon={Plug} onClick={openConnections}>
            Connections
          </Button>
          <Button
            variant="primary"
            icon={Rocket}
            need={{ permission: "process.apply", environment, process }}
            disabledReason={whyNotDeployable}
            onClick={deploy}
          >
            Deploy
          </Button>
        </>
      }
    >
      <SaveProblem {...{ draft, state, autosave }} onReset={() => setResets(resets + 1)} />
      {nameRefusal && <Notice tone="danger">{nameRefusal}</Notice>}
      {unset.length > 0 && (
        <Notice
          action={
            <Button small onClick={openConnections}>
              Set addresses
            </Button>
          }
        >
          You can run this draft on its sample data now. Before you deploy it, set the address of{" "}
          {formatList(unset)}, or remove a connection that no step uses.
        </Notice>
      )}
      <EditConnectionsContext value={editConnections}>
        <DeployContext value={whyNotDeployable ? undefined : deploy}>
          <ImportApiContext value={importApi}>
            <SoughtStepContext value={sought}>
              <DraftEntriesContext value={[entries, setEntries]}>
                <DraftProcesses key={resets} workspace={workspace} />
              </DraftEntriesContext>
            </SoughtStepContext>
          </ImportApiContext>
        </DeployContext>
      </EditConnectionsContext>
      {dialog === "connections" && (
        <ConnectionsDialog {...{ workspace, request }} onImport={importApi} onClose={close} />
      )}
      {dialog === "import" && <ImportApiDialog workspace={workspace} onClose={close} />}
      {dialog === "deploy" && invalid.length > 0 && (
        <InvalidEntriesDialog
          entries={invalid}
          files={files}
          onShowStep={showStep}
          onDiscard={(entry) => setEntries(entries.filter((each) => each !== entry))}
          onClose={close}
        />
      )}
      {dialog === "deploy" && !nameRefusal && !invalid.length && (
        <DeployDraftDialog
          {...{ workspace, isFromFiles }}
          onOpenConnections={openConnections}
          onShowStep={showStep}
          onMerged={() => setResets(resets + 1)}
          onUseData={(data) => {
            autosave.edit(({ sample_data }) => ({ sample_data: { ...sample_data, ...data } }));
            setResets(resets + 1);
            close();
          }}
          onClose={close}
        />
      )}
    </Page>
  );
}
