import { useState } from "react";
import { useLocation } from "wouter";
import { ApiError, request } from "@/api/client";
import { uncoveredIn } from "@/api/fanout";
import { queryClient, useRead } from "@/api/queries";
import { useCan } from "@/app/session";
import { useComponents } from "@/designer/forms/components";
import { useMergeOnSave } from "@/pages/design/deploy/useMerge";
import { findConnection, listConnections } from "@/pages/design/draft/connections";
import type { Connection } from "@/pages/design/draft/connections";
import { environmentPath, fieldsAt } from "@/pages/design/files";
import type { Files } from "@/pages/design/files";
import { toastWarnings } from "@/pages/environments/grants";
import { ensureEnvironment } from "@/pages/environments/NewEnvironment";
import { useAcceptance } from "@/pages/design/replay/useAcceptance";
import { Dialog, ErrorNotice, Loaded, Loading, Notice, Select, toast } from "@/ui";
import { formatList } from "@/ui/format";
import { useDependencies } from "./dependencies";
import { ConnectionEditor } from "./form/ConnectionEditor";
import { useConnectionFiles } from "./useConnectionFiles";

interface Props {
  /** For a new connection, this is only the suggestion. */
  environment: string;
  /** The connection to change. Without it, the dialog adds one. */
  name?: string;
  /** Whether a version that is about to be deployed brings its own copy of the connection's file. */
  isFileFixed?: boolean;
  onClose: () => void;
}

const FIRST_ENVIRONMENT = "dev";

/** Add or change a connection directly in an environment, under its promotion rule. */
export default function ConnectionDialog({ name, onClose, ...props }: Props) {
  const [, navigate] = useLocation();
  const can = useCan();
  const components = useComponents();
  const environments = useRead("/environments");
  const items = environments.data?.items ?? [];
  const allowed = items
    .map((each) => each.environment)
    .filter((environment) => can({ permission: "process.apply", environment }));
  const [chosen, setChosen] = useState(props.environment);
  const environment =
    chosen || (allowed.includes(FIRST_ENVIRONMENT) ? "" : allowed[0]) || FIRST_ENVIRONMENT;
  const read = useConnectionFiles(environments.data ? [environment] : []);
  const files = read.files.get(environment) ?? {};
  // The form keeps the values with which it opened, so they are the base of its changes.
  const [base, setBase] = useState<Files>();
  if (name && !base && findConnection(files, environment, name)) setBase(files);
  const merge = useMergeOnSave(environment);
  const replay = useAcceptance(environment);
  const existing = name ? findConnection(base ?? {}, environment, name) : undefined;
  const dependencies = useDependencies(name ? environment : "");
  const users = dependencies.uses
    .filter((use) => use.environment === environment && use.connection === name)
    .map((use) => use.process);
  const isFileFixed = props.isFileFixed || users.length > 0;
  const needsApproval = items.some(
    (each) => each.environment === environment && each.needs_approval,
  );

  async function save(connection: Connection, changed: Files) {
    // A deployed process contains the connection's file, so only the environment's may change.
    const fixed = isFileFixed && { [connection.path]: files[connection.path]! };
    const base_files =
      base && Object.fromEntries(Object.entries(base).filter(([path]) => path in changed));
    if (!items.some((each) => each.environment === environment))
      await ensureEnvironment(environment);
    try {
      const result = await merge.send((choices) =>
        replay.send((acceptance) =>
          request("put", "/connections/{environment}/{connection}", {
            path: { environment, connection: connection.name },
            body: {
              files: { ...changed, ...fixed },
              is_new: !name,
              base_files,
              ...choices,
              ...acceptance,
            },
          }),
        ),
      );
      toast(
        name && uncoveredIn(environments.data, environment)
          ? `Saved the shared values of ${name} in ${environment}. A site with its own values keeps them.`
          : `Saved ${connection.name} in ${environment}.`,
      );
      toastWarnings(result);
    } catch (error) {
      if (!(error instanceof ApiError) || error.problem.code !== "approval_required") throw error;
      navigate(`/environments/changes/${(error.problem as { promotion: string }).promotion}`);
      toast("Approval requested. Nothing changes until another user approves.");
    }
    void queryClient.invalidateQueries();
    onClose();
  }

  const addressed = Object.keys(fieldsAt(files[environmentPath(environment)], ["connections"]));
  const takenNames = [
    ...addressed,
    ...listConnections(files, environment).map((each) => each.name),
  ];
  return (
    <Dialog
      title={name ? `Connection ${name} in ${environment}` : "New connection"}
      size="wide"
      onClose={onClose}
    >
      <ErrorNotice error={read.error ?? environments.error} />
      {users.length > 0 && (
        <Notice>A change applies to {formatList(users)} once it is saved.</Notice>
      )}
      {needsApproval && (
        <Notice>This environment requires approval. Another user reviews the change first.</Notice>
      )}
      {merge.notice}
      {replay.notice}
      <Loaded query={components}>
        {(catalog) =>
          environments.isLoading || (name && (read.isLoading || dependencies.isLoading)) ? (
            <Loading />
          ) : name && !existing ? (
            <Notice tone="warning">
              {environment} has no file for the connection {name}.
            </Notice>
          ) : (
            <ConnectionEditor
              {...{ catalog, environment, takenNames }}
              existing={existing && { ...existing, text: base![existing.path]! }}
              isFileFixed={isFileFixed}
              saveLabel={needsApproval ? "Request approval" : undefined}
              onSave={save}
              environmentField={
                <Select
                  label="Environment"
                  hint={!items.length && "It is created with this connection."}
                  value={environment}
                  options={[...new Set([...allowed, environment])]}
                  onChange={setChosen}
                />
              }
            />
          )
        }
      </Loaded>
    </Dialog>
  );
}
