import { useMutation, useQuery, useQueryClient } from "@tanstack/react-query";
import { useState } from "react";
import type { Schema } from "@/api/client";
import { useComponents, useImported } from "@/designer/forms/components";
import { useDescriber } from "@/designer/forms/database";
import type { Column } from "@/designer/forms/database";
import { findComponent } from "@/designer/forms/sections";
import { useDeployedFiles } from "@/designer/forms/useDeployedFiles";
import {
  fetchProfile,
  profilePath,
  useApplications,
} from "@/pages/connections/applications/profiles";
import type { Application } from "@/pages/connections/applications/profiles";
import { ConnectionForm } from "@/pages/connections/form/ConnectionForm";
import { whyIncomplete } from "@/pages/connections/form/layout";
import { secretsStored } from "@/pages/connections/form/secrets";
import { deleteValue } from "@/process/edit";
import { parseProcess } from "@/process/model";
import type { Template } from "@/templates/catalog";
import { Button, ErrorNotice, Select } from "@/ui";
import { listConnections, PLACEHOLDER, readSettings } from "../../draft/connections";
import { withConnection, withoutConnection } from "../../draft/connections";
import type { Connection } from "../../draft/connections";
import type { Files } from "../../files";
import { withoutTests } from "../../testCases";
import styles from "../processes.module.css";
import { sampleRecords, withSampledFields } from "./applicationFields";
import { creatingRecords, whyUnmapped } from "./applicationTarget";
import type { Target } from "./applicationTarget";
import { ExistingColumns } from "./ExistingColumns";
import { askedInputs, withOperation } from "./listOperations";
import type { Choice } from "./listOperations";
import { NewColumns } from "./NewColumns";
import { OperationFields } from "./OperationFields";
import { hasLists, OwnApplication, OwnRecords } from "./OwnApplication";
import type { SignedIn } from "./OwnApplication";
import {
  fieldsSavedAsDate,
  matchTable,
  STARTERS,
  TABLE_TO_APPLICATION,
  withOwnData,
} from "./ownData";
import type { OwnData } from "./ownData";
import { OwnFile, OwnQuestions, OwnTable, whyUnanswered } from "./OwnDataFields";
import { withProposedColumns } from "./OwnDataFields";
import { senderConnection, sendersOf, withSender } from "./sender";
import type { Sender } from "./sender";
import { canCreate, TargetRecords } from "./TargetRecords";
import { processPath, templateFiles } from "./templateFiles";
import type { Subject } from "./templateFiles";

interface Props {
  template: Template;
  subject: Subject;
  error: Error | null;
  isBusy: boolean;
  onBack: () => void;
  onCreate: (files: Files) => void;
}

/** Return whether a connection can be for an application. One may not declare its application. */
function fits({ settings }: Connection, { name, connector }: Application): boolean {
  return settings.connector === connector && (settings.application ?? name) === name;
}

/** Read an application's profile. The environment's copy wins over the shipped one. */
function useProfile(application: Application | undefined, deployedFiles: Files) {
  const deployed = application && deployedFiles[profilePath(application.name)];
  const shipped = useQuery({
    queryKey: ["profile", application?.name],
    queryFn: () => fetchProfile(application!.name),
    enabled: !!application && !deployed,
    staleTime: "static",
    refetchInterval: false,
  });
  const profile = application && (deployed ?? shipped.data?.[profilePath(application.name)]);
  return { shipped, profile };
}

function reveal(element: HTMLElement | null) {
  element?.scrollIntoView();
}

/** Ask for a template's connections. Each one is new, or one that the environment already has. */
export function ConnectionsStep({ template, subject, error, isBusy, onBack, onCreate }: Props) {
  const { environment, process } = subject;
  const catalog = useComponents().data;
  const deployedFiles = useDeployedFiles(environment).files;
  const deployed = listConnections(deployedFiles, environment);
  const [files, setFiles] = useState(() => templateFiles(template.id, subject));
  const [stubs, setStubs] = useState(() => listConnections(files, environment));
  const [reused, setReused] = useState<Record<string, string>>({});
  const [choice, setChoice] = useState<Choice>();
  const [imports, setImports] = useState(0);
  const [own, setOwn] = useState<OwnData>();
  const [applications, setApplications] = useState<Record<string, Application | undefined>>({});
  const [signedIn, setSignedIn] = useState<Record<string, SignedIn | undefined>>({});
  const hasApplication = stubs.some(({ name }) => applications[name]);
  const becomesSync = template.syncsToApplication && hasApplication;
  const [created, setCreated] = useState<Target>();
  const [sender, setSender] = useState<Sender>();
  const receiver = template.createsRecords
    ? stubs.map(({ name }) => applications[name]).find(Boolean)
    : undefined;
  const plain = becomesSync ? TABLE_TO_APPLICATION : STARTERS[template.id];
  const starter = plain && receiver ? creatingRecords(plain, process, created) : plain;
  const takesFile = starter?.from === "file" || starter?.from === "message";
  const { steps } = parseProcess(files[processPath(process)]!);
  const firstConnection = steps[0]?.data.connection;
  const targetConnection = steps.find(({ type }) => type === "sql.upsert")?.data.connection;
  const target = stubs.find(({ name }) => name === targetConnection);
  const source = stubs.find(({ name }) => name === firstConnection);
  const api = template.takesOperation && !hasApplication ? source : undefined;
  const isApplication = (stub: Connection) => !!applications[stub.name];
  const isConnected = ({ name }: Connection) => Boolean(reused[name] || signedIn[name]);
  const unconnected = stubs.find((stub) => isApplication(stub) && !isConnected(stub));

  const present = useImported(environment)?.applications ?? [];
  const known = [
    ...present,
    ...useApplications().filter(({ name }) => !present.some((each) => each.name === name)),
  ].sort((a, b) => a.title.localeCompare(b.title));
  /** Return the applications that a connection of the template can be for. */
  function applicationsFor(stub: Connection) {
    if (template.isSync || (template.syncsToApplication && stub !== source)) {
      return known.filter(({ sides }) => sides.length > 0);
    }
    if (template.createsRecords && steps.at(-1)?.data.connection === stub.name) {
      return known.filter(canCreate);
    }
    return starter?.from === "application" && stub === source ? known.filter(hasLists) : [];
  }
  const declaredBy = (stub: Connection, connection?: Connection) =>
    applicationsFor(stub).find(({ name }) => name === connection?.settings.application);

  const listed = starter?.from === "application" ? source && applications[source.name] : undefined;
  const { shipped, profile } = useProfile(listed ?? receiver, deployedFiles);
  const senderProfile = useProfile(sender?.application, deployedFiles);
  const senders = template.takesSender ? sendersOf(known) : [];

  function whyNotReady(stub: Connection) {
    if (reused[stub.name] || isApplication(stub)) return "";
    return catalog ? whyIncomplete(catalog, files, environment, stub.name) : "Loading…";
  }
  const incomplete = stubs.find(whyNotReady);
  const emptyInput =
    api && choice && askedInputs(choice.operation).find(({ name }) => !choice.inputs[name]);
  const inputReason =
    (emptyInput ? `${emptyInput.name} is required.` : undefined) ??
    (unconnected && `Sign in to ${applications[unconnected.name]!.title}.`) ??
    (listed && !own ? "Choose the records." : undefined) ??
    (becomesSync && !own ? "Choose your table." : undefined) ??
    ((receiver || sender) && !own
      ? `Choose ${starter?.from === "file" ? "your file" : "a sample message"}.`
      : undefined) ??
    (sender && !senderProfile.profile ? "Loading…" : undefined) ??
    (starter && whyUnanswered(starter, own)) ??
    (receiver && own && whyUnmapped(created, own));

  function changeSender(webhook: string) {
    const chosen = senders.find((each) => each.webhook === webhook);
    const secret = senderConnection(process);
    const wasAsked = stubs.some(({ name }) => name === secret.name);
    setSender(chosen);
    if (chosen?.needsSecret && !wasAsked) {
      setStubs([secret, ...stubs]);
      setFiles((old) => withConnection(old, environment, secret));
    } else if (!chosen?.needsSecret && wasAsked) {
      setStubs(stubs.filter(({ name }) => name !== secret.name));
      setFiles((old) => withoutConnection(old, environment, secret));
    }
  }

  function takeImport(stub: Connection, imported: Schema<"ImportedConnector">) {
    const settings = readSettings(imported.connection);
    // The import suggests a name for the credential, but the form must ask for its value.
    const secret = "credential" in imported.addresses && { credential: PLACEHOLDER };
    const connection = { ...stub, settings, address: { ...imported.addresses, ...secret } };
    setFiles((old) => ({
      ...withConnection(old, environment, connection),
      [`connectors/${stub.name}.yaml`]: imported.connector,
    }));
    setImports((count) => count + 1);
  }

  function setApplication({ name }: Connection, application?: Application) {
    if (application?.name === applications[name]?.name) return;
    setApplications({ ...applications, [name]: application });
    setSignedIn({ ...signedIn, [name]: undefined });
    setCreated(undefined);
    if (starter?.from === "application") setOwn(undefined);
  }

  function changeType(stub: Connection, connector: string, application?: Application) {
    if (connector !== stub.settings.connector) {
      const changed = { ...stub, settings: { ...stub.settings, connector }, address: {} };
      setStubs(stubs.map((each) => (each === stub ? changed : each)));
      setFiles((old) => withConnection(old, environment, changed));
    }
    const current = deployed.find(({ name }) => name === reused[stub.name]);
    const declaring = deployed.filter((each) => each.settings.application === application?.name);
    const only = declaring.length === 1 ? declaring[0] : undefined;
    const kept = application && (current && fits(current, application) ? current : only);
    setReused({ ...reused, [stub.name]: kept?.name ?? "" });
    setApplication(stub, application);
  }

  function reuse(stub: Connection, name: string) {
    setReused({ ...reused, [stub.name]: name });
    const declared = declaredBy(
      stub,
      deployed.find((each) => each.name === name),
    );
    if (declared) setApplication(stub, declared);
  }

  const queries = useQueryClient();
  const reusedTarget = target && reused[target.name];
  const describe = useDescriber({ ...subject, files: reusedTarget ? {} : files });
  // A half-typed address must not receive the password, so the table is read on the last click.
  const readTarget = useMutation({
    async mutationFn({ own, connection }: { own: OwnData; connection: string }) {
      await secretsStored(files);
      const read = describe<Column[]>(
        connection,
        { type: "sql.describe", table: own.target },
        "columns",
      );
      const columns = await queries.fetchQuery({ ...read, staleTime: 0, retry: false });
      const isMatched = JSON.stringify(columns) === JSON.stringify(own.existing?.columns);
      if (!columns?.length || isMatched || !listed || !source)
        return { columns, fields: own.fields };
      const from = reused[source.name] || source.name;
      const records = await sampleRecords(subject, withApplications({}), from, own);
      return { columns, fields: withSampledFields(own.fields, records) };
    },
  });
  const isTargetReadable = own && target && starter?.asks.includes("table") && !whyNotReady(target);

  /** Create the draft, unless the user must first see the columns of a new table. */
  function proposeOrCreate(own?: OwnData) {
    const proposed = starter && own && withProposedColumns(starter, own);
    if (proposed) setOwn(proposed);
    else create(own);
  }

  /** Create the draft, unless the user must first see what an existing table cannot store. */
  function checkAndCreate() {
    if (!isTargetReadable) return proposeOrCreate(own);
    const asked = { own, connection: reusedTarget || target.name };
    readTarget.mutate(asked, {
      onSuccess({ columns, fields }) {
        if (!columns?.length) {
          return proposeOrCreate({ ...own, existing: undefined, isNewTable: true });
        }
        if (JSON.stringify(columns) === JSON.stringify(own.existing?.columns)) return create(own);
        const known = reusedTarget ? deployed : listConnections(files, environment);
        const url = known.find(({ name }) => name === asked.connection)?.address.url;
        const dateHasTime = String(url).startsWith("oracle:");
        const matched = { ...own, existing: { ...matchTable(fields, columns), dateHasTime } };
        const hasAllFields = matched.existing.columnOf.size === fields.length;
        if (hasAllFields && !fieldsSavedAsDate(matched).length) return create(matched);
        setOwn(matched);
      },
    });
  }

  /** Add the new connections to applications, and the profiles that the environment lacks. */
  function withApplications(to: Files): Files {
    const added = stubs.flatMap(({ name }) => (!reused[name] && signedIn[name]) || []);
    const profiles = [
      shipped.data ?? {},
      senderProfile.shipped.data ?? {},
      ...added.map((each) => each.profile),
    ]
      .flatMap(Object.entries<string>)
      // The environment's copy of a profile may have the user's overrides.
      .filter(([path]) => !deployedFiles[path]);
    return added.reduce(
      (result, { connection }) => withConnection(result, environment, connection),
      { ...to, ...Object.fromEntries(profiles) },
    );
  }

  function create(own?: OwnData) {
    let result = api && choice ? withOperation(files, process, api.name, choice) : files;
    result = withApplications(result);
    if (starter && own) {
      const rewriting = sender ? withSender(starter, process, sender) : starter;
      result = withOwnData(result, process, rewriting, own);
    }
    for (const stub of stubs) {
      const [path, existing] = [processPath(process), reused[stub.name]];
      if (existing) {
        const reference = new RegExp(`((?:connection|source|target): )${stub.name}$`, "gm");
        const text = result[path]!.replace(reference, (_, key) => key + JSON.stringify(existing));
        result = { ...withoutConnection(result, environment, stub), [path]: text };
      } else if (whyNotReady(stub)) {
        // Half an address would keep the draft from running on its sample data.
        result = withConnection(result, environment, stub);
      }
    }
    if (template.isSync && (!incomplete || hasApplication)) {
      // With real connections, the user chooses real records in place of the example's.
      const path = processPath(process);
      result = {
        ...withoutTests(result),
        [path]: deleteValue(result[path]!, ["steps", 0, "records"]),
      };
    }
    onCreate(result);
  }

  return (
    <div className="stack">
      <p className="muted">
        <strong>{template.title}</strong> needs{" "}
        {stubs.length > 1 ? "these connections" : "this connection"} in {environment}.
      </p>
      <div className={`stack ${styles.scrolled}`}>
        {starter && takesFile && (
          <section role="group" aria-label="Your data" className={styles.connection}>
            <h3>Your data</h3>
            {senders.length > 0 && (
              <Select
                label="Sender"
                hint={sender?.summary}
                value={sender?.webhook ?? ""}
                onChange={changeSender}
                options={[
                  { value: "", label: "Any caller with an API token" },
                  ...senders.map(({ webhook, title }) => ({ value: webhook, label: title })),
                ]}
              />
            )}
            <OwnFile {...{ starter, own }} onChange={setOwn} />
            <OwnQuestions {...{ starter, own }} onChange={setOwn} />
          </section>
        )}
        {stubs.map((stub) => {
          const { name, settings } = stub;
          const connector = String(settings.connector);
          const title = catalog && findComponent(catalog, "connection", settings)?.title;
          const application = applications[name];
          const existing = deployed.filter((each) =>
            application
              ? fits(each, application)
              : each.settings.connector === connector || declaredBy(stub, each),
          );
          const connectors = template.isSync
            ? (catalog?.items ?? [])
                .filter((each) => each.sync_side)
                .map((each) => ({ value: each.type, label: each.title }))
            : [{ value: connector, label: "Another API" }];
          return (
            <section key={name} role="group" aria-label={name} className={styles.connection}>
              <div className="row spread">
                <div>
                  <h3>
                    {application?.title ?? title} <code className="muted">{name}</code>
                  </h3>
                  {(!own || connector === "data") && !isApplication(stub) && (
                    <p className="muted">{String(settings.description)}</p>
                  )}
                </div>
                {existing.length > 0 && (
                  <Select
                    hideLabel
                    label="Connection to use"
                    value={reused[name] ?? ""}
                    onChange={(value) => reuse(stub, value)}
                    options={[
                      { value: "", label: "New connection" },
                      ...existing.map((each) => ({ value: each.name, label: `Use ${each.name}` })),
                    ]}
                  />
                )}
              </div>
              {(template.isSync || applicationsFor(stub).length > 0) && (
                <OwnApplication
                  {...{ environment, name, connectors, connector, application }}
                  label={template.isSync ? "Type of application" : "Application"}
                  applications={applicationsFor(stub)}
                  isConnected={isConnected(stub)}
                  onChoose={(type, chosen) => changeType(stub, type, chosen)}
                  onSignedIn={(each) => setSignedIn((old) => ({ ...old, [name]: each }))}
                />
              )}
              {becomesSync && application && (
                <p className="muted">
                  The draft is a one-way sync, so that no row is created twice. In the draft, choose
                  “Set up records and fields”.
                </p>
              )}
              {receiver && application && profile && isConnected(stub) && (
                <TargetRecords
                  {...{ environment, application, profile, own }}
                  target={created}
                  onChange={setCreated}
                />
              )}
              {starter && listed && application && profile && isConnected(stub) && (
                <OwnRecords {...{ starter, name, application, profile, own }} onChange={setOwn} />
              )}
              {stub === api && (
                <OperationFields
                  {...{ environment, name, choice }}
                  onImport={(imported) => takeImport(stub, imported)}
                  onChoose={setChoice}
                />
              )}
              {!reused[name] && !isApplication(stub) && (
                <ConnectionForm
                  key={stub === api ? imports : connector}
                  {...{ environment, files, name, connector }}
                  onChange={setFiles}
                />
              )}
              {stub === source && starter?.from === "table" && (
                <OwnTable
                  key={reused[name]}
                  {...{ starter, subject }}
                  files={reused[name] ? {} : files}
                  connection={reused[name] || name}
                  url={existing.find((each) => each.name === reused[name])?.address.url}
                  whyNotReady={whyNotReady(stub)}
                  onChange={setOwn}
                />
              )}
              {stub === source && starter && !takesFile && (
                <OwnQuestions {...{ starter, own }} onChange={setOwn} />
              )}
            </section>
          );
        })}
        {own?.newTable && !own.existing && (
          <section ref={reveal} role="group" aria-label="Columns" className={styles.connection}>
            <h3>Columns</h3>
            <NewColumns own={own} columns={own.newTable} onChange={setOwn} />
          </section>
        )}
        {own?.existing && (
          <section ref={reveal} role="group" aria-label="Columns" className={styles.connection}>
            <h3>Columns</h3>
            <ExistingColumns
              isByColumn={!!listed}
              own={own}
              existing={own.existing}
              onChange={setOwn}
            />
          </section>
        )}
      </div>
      {(readTarget.isPending || isBusy) && (
        <p role="status" className="muted">
          {isBusy
            ? "Creating the draft…"
            : `Reading the table ${own?.target}${listed && !own?.existing ? ` and the first records of ${listed.title}` : ""}…`}
        </p>
      )}
      <ErrorNotice
        error={error ?? readTarget.error ?? shipped.error ?? senderProfile.shipped.error}
      />
      <div className="row spread">
        <Button onClick={onBack}>Back</Button>
        <div className="row">
          {incomplete && (
            <Button
              variant="quiet"
              tooltip="Try the draft on its sample data, and connect it before you deploy."
              disabledReason={inputReason}
              busy={isBusy || readTarget.isPending}
              onClick={checkAndCreate}
            >
              Connect later
            </Button>
          )}
          {readTarget.error && (
            <Button
              variant="quiet"
              tooltip="The draft assumes that the table has a column for each field."
              disabledReason={inputReason}
              busy={isBusy}
              onClick={() => (own?.existing ? create(own) : proposeOrCreate(own))}
            >
              Create without reading the table
            </Button>
          )}
          <Button
            variant="primary"
            disabledReason={
              inputReason ?? (incomplete && `${incomplete.name}: ${whyNotReady(incomplete)}`)
            }
            busy={isBusy || readTarget.isPending}
            onClick={checkAndCreate}
          >
            Create draft
          </Button>
        </div>
      </div>
    </div>
  );
}
