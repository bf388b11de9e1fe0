import { useState } from "react";
import type { Catalog } from "@/designer/forms/components";
import { FormContext } from "@/designer/forms/context";
import { labelOf } from "@/designer/forms/editors";
import { FormField } from "@/designer/forms/FormField";
import { fieldsOf, findComponent } from "@/designer/forms/sections";
import { StepForm } from "@/designer/forms/StepForm";
import type { Fields, KeyPath } from "@/process/document";
import { withValue } from "@/process/edit";
import { Button, Notice, Select, TextField } from "@/ui";
import { NAME, NAME_RULE } from "../files";
import { AuthFields } from "./AuthFields";
import { isPlaceholder } from "./connections";
import type { Connection } from "./connections";
import styles from "./draft.module.css";

interface Props {
  catalog: Catalog;
  environment: string;
  /** The connection to change. Without it, the form adds one. */
  existing?: Connection;
  isDeployed: boolean;
  takenNames: readonly string[];
  onSave: (connection: Connection) => void;
  onCancel: () => void;
}

/** Return the fields that a connection sets per environment. */
export function addressFields(catalog: Catalog, settings: Fields, address: Fields) {
  const component = findComponent(catalog, "connection", settings);
  if (!component) return [];
  return fieldsOf(component.fields, address).filter(({ name }) =>
    component.addresses.includes(name),
  );
}

export function missingFields(catalog: Catalog, { settings, address }: Connection): string[] {
  return addressFields(catalog, settings, address)
    .filter(({ key, isRequired }) => isRequired && (address[key] ?? settings[key]) == null)
    .map(({ name }) => labelOf(name));
}

const ADDRESS_FIELDS_SHOWN = 3;

export function ConnectionForm({ catalog, environment, existing, ...props }: Props) {
  const [name, setName] = useState(existing?.name ?? "");
  const [settings, setSettings] = useState(existing?.settings ?? { connector: "http" });
  const [address, setAddress] = useState(() =>
    Object.fromEntries(
      Object.entries(existing?.address ?? {}).filter(([, each]) => !isPlaceholder(each)),
    ),
  );
  const [showsAll, setShowsAll] = useState(false);
  const connection = {
    name,
    path: existing?.path ?? `connections/${name}.yaml`,
    settings,
    address,
  };
  const fields = addressFields(catalog, settings, address);
  const shown = fields.filter(
    ({ key, isRequired }, index) =>
      showsAll || isRequired || index < ADDRESS_FIELDS_SHOWN || key in (existing?.address ?? {}),
  );
  const [missing] = missingFields(catalog, connection);
  const nameError = existing
    ? ""
    : props.takenNames.includes(name)
      ? "A connection with this name exists. Choose another name."
      : name && !NAME.test(name)
        ? NAME_RULE
        : "";
  const change = (path: KeyPath, value: unknown) => (old: Fields) =>
    withValue(old, path, value) as Fields;
  return (
    <>
      {props.isDeployed && (
        <Notice tone="warning">
          This connection is deployed. A new address applies to every process in {environment} that
          uses it.
        </Notice>
      )}
      {!existing && (
        <div className="columns">
          <TextField label="Name" autoFocus error={nameError} value={name} onChange={setName} />
          <Select
            label="Connector"
            hint={findComponent(catalog, "connection", settings)?.summary.replaceAll("`", "")}
            value={String(settings.connector)}
            options={catalog.items.flatMap(({ kind, type }) => (kind === "connector" ? type : []))}
            onChange={(connector) => {
              setSettings({ connector });
              setAddress({});
            }}
          />
        </div>
      )}
      <div className={`columns ${styles.fields}`} key={String(settings.connector)}>
        <div className="stack">
          <h3>Address in {environment}</h3>
          <FormContext value={{ environment, problems: [] }}>
            {shown.map(({ key, name, schema, isRequired }) => (
              <FormField
                key={key}
                {...{ schema, isRequired }}
                label={labelOf(name)}
                path={[key]}
                value={address[key]}
                onChange={(path, value) => setAddress(change([key, ...path], value))}
              />
            ))}
          </FormContext>
          {shown.length < fields.length && (
            <div className="row">
              <Button small onClick={() => setShowsAll(true)}>
                More address fields
              </Button>
            </div>
          )}
          <small>Refer to secrets by name, and store them on the Credentials page.</small>
        </div>
        <div className="stack">
          <h3>Settings in every environment</h3>
          {settings.connector === "http" && (
            <AuthFields
              value={settings.auth}
              onChange={(auth) => setSettings(change(["auth"], auth))}
            />
          )}
          <StepForm
            kind="connection"
            value={settings}
            environment={environment}
            onChange={(path, value) => setSettings(change(path, value))}
          />
        </div>
      </div>
      <div className="row end">
        <Button onClick={props.onCancel}>Cancel</Button>
        <Button
          variant="primary"
          disabledReason={
            !name ? "Enter a name." : nameError || (missing && `${missing} is required.`)
          }
          onClick={() => props.onSave(connection)}
        >
          Save connection
        </Button>
      </div>
    </>
  );
}
