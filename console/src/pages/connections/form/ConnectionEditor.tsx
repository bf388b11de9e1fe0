import { useMutation } from "@tanstack/react-query";
import { useEffect, useRef, useState } from "react";
import type { ReactNode } from "react";
import type { Catalog } from "@/designer/forms/components";
import { Prose } from "@/designer/forms/Hint";
import { findConnection, newConnection, withConnection } from "@/pages/design/draft/connections";
import type { Connection } from "@/pages/design/draft/connections";
import { NAME, NAME_RULE } from "@/pages/design/files";
import type { Files } from "@/pages/design/files";
import { OverrideNotice } from "@/pages/sites/table/SiteAddresses";
import { Button, CancelButton, ErrorNotice, Select, TextField } from "@/ui";
import { ApplicationForm } from "../applications/ApplicationForm";
import { ApplicationSearch } from "../applications/ApplicationSearch";
import { useApplications, useOwnProfiles } from "../applications/profiles";
import { connectorTitle } from "../status";
import { ConnectionForm } from "./ConnectionForm";
import styles from "./form.module.css";
import { whyIncomplete } from "./layout";
import { secretsStored, watchNewSecrets, withoutForeignSecrets } from "./secrets";

interface Props {
  catalog: Catalog;
  environment: string;
  /** The connection to change, with the text of its file. Without it, the editor adds one. */
  existing?: Connection & { text: string };
  /** The only connector that a new connection may have. */
  connector?: string;
  /** The draft's files, whose profiles are offered before the shipped ones. */
  draftFiles?: Files;
  /** The profile whose questions a new connection starts with. */
  application?: string;
  takenNames: readonly string[];
  /** The process of a draft. The suggested name starts with it, because other drafts are unknown. */
  process?: string;
  isFileFixed?: boolean;
  /** Shown beside the name of a new connection, if the user can choose its environment. */
  environmentField?: ReactNode;
  saveLabel?: string;
  /**
   * Receives the connection, its file with an environment file that has only its address, and the
   * profile of its application, if it has one.
   */
  onSave: (connection: Connection, files: Files, profile: Files) => unknown;
  onImport?: () => void;
  /** The default closes the dialog. */
  onCancel?: () => void;
}

/** Leaves room for a number in a name of 63 characters. */
const STEM_LENGTH_MAX = 59;
const COMMON = ["http", "sql", "file", "sftp", "mail"];
/** Separates the names of profiles from those of connectors in the list of types. */
const APPLICATION = "application:";
const SUGGESTED_NAMES: Record<string, string> = { http: "api", sql: "database", file: "folder" };

function freeName(
  connector: string,
  { takenNames: taken, process }: Pick<Props, "takenNames" | "process">,
): string {
  const kind = SUGGESTED_NAMES[connector] ?? connector.replace(/[^a-z0-9]+/g, "-");
  const stem = process ? `${process.slice(0, STEM_LENGTH_MAX - kind.length - 1)}-${kind}` : kind;
  let name = stem;
  for (let number = 2; taken.includes(name); number++) name = `${stem}-${number}`;
  return name;
}

/** The connection form with a name, a type, and buttons. Nothing is kept unless it is saved. */
export function ConnectionEditor(props: Props) {
  const { catalog, environment, existing, takenNames } = props;
  const [edited, setEdited] = useState(existing ?? newConnection("", props.connector ?? "http"));
  const [typedName, setTypedName] = useState(existing?.name);
  const connector = String(edited.settings.connector);
  const own = useOwnProfiles(environment, props.draftFiles);
  const applications = [
    ...[...own.values()].map((each) => each.application),
    ...useApplications().filter(({ name }) => !own.has(name)),
  ].filter((each) => each.connector === (props.connector ?? each.connector));
  const [chosen, setChosen] = useState(props.application);
  const application = applications.find(({ name }) => name === chosen);
  /** Set once the user has left the application's form for the one with all settings. */
  const [profile, setProfile] = useState<Files>();
  const suggestedName = freeName(application?.name ?? connector, props);
  const shownName = typedName ?? suggestedName;
  const nameError = existing
    ? ""
    : takenNames.includes(shownName)
      ? "A connection with this name exists. Choose another name."
      : NAME.test(shownName)
        ? ""
        : NAME_RULE;
  const name = nameError ? suggestedName : shownName;
  const connection = existing
    ? edited
    : {
        ...newConnection(name, connector),
        settings: { ...edited.settings, connection: name },
        address: withoutForeignSecrets(edited.address, environment),
      };
  const files = withConnection({}, environment, connection, existing?.text);

  // A save that seems to have failed may have taken effect, so its credentials must stay.
  const submitted = useRef<Files[]>([]);
  useEffect(() => {
    const [discardUnused, kept] = [watchNewSecrets(), submitted.current];
    return () => discardUnused(kept);
  }, []);
  async function save(saved: Connection, connectorFiles: Files) {
    const own = withConnection({}, environment, saved, existing?.text);
    await secretsStored(own);
    submitted.current.push(own);
    await props.onSave(saved, own, connectorFiles);
  }
  const saving = useMutation({ mutationFn: () => save(connection, profile ?? {}) });

  function chooseType(type: string) {
    const isApplication = type.startsWith(APPLICATION);
    setChosen(isApplication ? type.slice(APPLICATION.length) : undefined);
    setProfile(undefined);
    if (!isApplication) setEdited(newConnection("", type));
  }

  const rank = (type: string) => (COMMON.includes(type) ? COMMON.indexOf(type) : COMMON.length);
  const connectors = catalog.items
    .filter(({ kind, type }) => kind === "connector" && type === (props.connector ?? type))
    .map(({ type, summary, search_terms }) => ({
      value: type,
      label: connectorTitle(catalog, type),
      summary,
      terms: [type, ...search_terms],
    }));
  const types = [
    ...connectors,
    ...applications.map(({ name, title, summary, search_terms }) => ({
      value: APPLICATION + name,
      label: title,
      summary,
      terms: [name, ...search_terms],
    })),
  ].sort((a, b) => rank(a.value) - rank(b.value) || a.label.localeCompare(b.label));
  const focusesHost = props.connector === "sql" && !existing;
  const identity = (
    <>
      {types.length > 1 && !props.application && (
        <ApplicationSearch
          systems={types.map((each) => ({
            ...each,
            name: each.label,
            description: each.summary,
            group: "",
          }))}
          autoFocus={!props.connector}
          onChoose={chooseType}
          onImport={props.onImport}
        />
      )}
      <div className={styles.identity}>
        <Select
          label="Type"
          hint={
            !application && (
              <Prose text={connectors.find(({ value }) => value === connector)?.summary ?? ""} />
            )
          }
          disabled={types.length < 2 || Boolean(application && props.application)}
          value={application ? APPLICATION + application.name : connector}
          options={types}
          onChange={chooseType}
        />
        <TextField
          label="Name"
          hint="Steps refer to the connection by this name."
          error={nameError}
          autoFocus={Boolean(props.connector) && !focusesHost && !application}
          autoComplete="off"
          value={shownName}
          onChange={setTypedName}
          onFocus={({ target }) => typedName === undefined && target.select()}
        />
        {props.environmentField}
      </div>
    </>
  );
  if (application && !profile) {
    return (
      <>
        {identity}
        <ApplicationForm
          key={`${environment} ${application.name}`}
          {...{ application, environment, name, nameError }}
          ownProfile={own.get(application.name)?.text}
          saveLabel={props.saveLabel}
          onSave={save}
          onCustomize={(answered, connectorFiles) => {
            setEdited(answered);
            setProfile(connectorFiles);
          }}
          onCancel={props.onCancel}
        />
      </>
    );
  }
  return (
    <>
      {existing ? <OverrideNotice environment={environment} connection={name} /> : identity}
      <ConnectionForm
        {...{ environment, files, name, connector, focusesHost }}
        isFileFixed={props.isFileFixed}
        onChange={(next) => setEdited(findConnection(next, environment, name)!)}
      />
      <ErrorNotice error={saving.error} />
      <div className={`row end ${styles.buttons}`}>
        <CancelButton onCancel={props.onCancel} />
        <Button
          variant="primary"
          busy={saving.isPending}
          disabledReason={nameError || whyIncomplete(catalog, files, environment, name)}
          onClick={() => saving.mutate()}
        >
          {props.saveLabel ?? "Save connection"}
        </Button>
      </div>
    </>
  );
}
