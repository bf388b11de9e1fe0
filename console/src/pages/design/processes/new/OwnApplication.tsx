import { ApplicationForm } from "@/pages/connections/applications/ApplicationForm";
import { useOwnProfiles } from "@/pages/connections/applications/profiles";
import type { Application } from "@/pages/connections/applications/profiles";
import { valueAt } from "@/process/document";
import { Select, TextField } from "@/ui";
import type { Connection } from "../../draft/connections";
import { fieldsAt } from "../../files";
import type { Files } from "../../files";
import { declaredFields } from "./applicationFields";
import type { OwnData, Starter } from "./ownData";
import { proposed } from "./OwnDataFields";

export interface SignedIn {
  connection: Connection;
  profile: Files;
}

const LIST = ".list";
/** Separates the names of profiles from those of connectors. */
const APPLICATION = "application:";

export function hasLists({ operations }: Application): boolean {
  return operations.some(({ name }) => name.endsWith(LIST));
}

interface Props {
  label: string;
  environment: string;
  /** The name of the connection. */
  name: string;
  /** The connectors that are offered before the applications. */
  connectors: { value: string; label: string }[];
  connector: string;
  applications: Application[];
  application?: Application;
  isConnected: boolean;
  onChoose: (connector: string, application?: Application) => void;
  onSignedIn: (signedIn: SignedIn) => void;
}

/** Choose the application of a template's connection, and sign in to it if that is needed. */
export function OwnApplication(props: Props) {
  const { label, environment, name, connector, applications, application, onChoose } = props;
  const own = useOwnProfiles(environment);
  const options = applications.map((each) => ({
    value: APPLICATION + each.name,
    label: each.title,
  }));
  return (
    <>
      <Select
        label={label}
        value={application ? APPLICATION + application.name : connector}
        options={[...props.connectors, ...options]}
        onChange={(value) => {
          const chosen = applications.find((each) => APPLICATION + each.name === value);
          onChoose(chosen ? connector : value, chosen);
        }}
      />
      {application && !props.isConnected && (
        <ApplicationForm
          key={application.name}
          {...{ application, environment, name }}
          ownProfile={own.get(application.name)?.text}
          nameError=""
          onSave={async (connection, profile) => props.onSignedIn({ connection, profile })}
          onCancel={() => onChoose(connector)}
        />
      )}
    </>
  );
}

interface RecordsProps {
  starter: Starter;
  /** The name of the connection. */
  name: string;
  application: Application;
  profile: string;
  own?: OwnData;
  onChange: (own?: OwnData) => void;
}

/** Choose the record type that a template reads. */
export function OwnRecords({ starter, name, application, profile, own, onChange }: RecordsProps) {
  function choose(recordType: string) {
    if (!recordType) return onChange(undefined);
    const fields = declaredFields(profile, recordType);
    const required = Object.entries(fieldsAt(profile, ["records", recordType, "params"])).filter(
      ([, each]) => valueAt(each, ["required"]) !== false && !valueAt(each, ["default"]),
    );
    const read = {
      ...{ type: `${application.name}.${recordType}${LIST}`, connection: name },
      ...Object.fromEntries(required.map(([parameter]) => [parameter, ""])),
    };
    const answers = proposed(starter, recordType, fields);
    const id = fields.find((each) => each.name === fieldsAt(profile, ["records", recordType]).id);
    const key = id?.name ?? answers.key;
    onChange({ ...answers, key, uniqueField: key, read });
  }

  const types = application.operations
    .filter((each) => each.name.endsWith(LIST))
    .map((each) => ({ value: each.name.slice(0, -LIST.length), label: each.title }));
  const parameters = Object.entries(own?.read ?? {}).filter(
    ([key]) => key !== "type" && key !== "connection",
  );
  return (
    <>
      <Select
        label="Records"
        value={own?.source ?? ""}
        onChange={choose}
        options={[{ value: "", label: "Choose…" }, ...types]}
      />
      {own &&
        parameters.map(([parameter, value]) => (
          <TextField
            key={parameter}
            label={parameter}
            value={String(value)}
            onChange={(text) => onChange({ ...own, read: { ...own.read, [parameter]: text } })}
          />
        ))}
    </>
  );
}
