/** Decide which fields of a connection the form shows, and where. */

import { applies } from "@/designer/forms/applicability";
import type { Catalog, Component, FieldSchema } from "@/designer/forms/components";
import { labelOf } from "@/designer/forms/editors";
import { fieldsOf, findComponent, unknownFields } from "@/designer/forms/sections";
import { findConnection, isPlaceholder, valuesOf } from "@/pages/design/draft/connections";
import type { Files } from "@/pages/design/files";
import { valueAt } from "@/process/document";
import type { Fields } from "@/process/document";
import { missingPart, splitUrl } from "./databaseUrl";
import { keysOf, methodOf, methodsOf } from "./signIn";
import type { Method, Setting } from "./signIn";

export type ShownSetting = Setting & { label: string; schema: FieldSchema };

export interface Layout {
  address: ShownSetting[];
  signIn: ShownSetting[];
  more: ShownSetting[];
}

/** Optional addresses that few connections need. */
const RARE = new Set([
  ...["ca", "ca_file", "certificate", "certificate_password"],
  ...["proxy", "proxy_credential", "previous", "public_url"],
  "hash_key",
  ...["senders", "sentinels", "sentinel_password", "shared_passphrase", "wss_password"],
  "failover_servers",
]);
const SIGN_IN = new Set(["user", "access_key", "credential_key"]);
const MULTILINE = new Set(["certificate", "private_key", "public_key", "known_hosts"]);
const FILE_FIELDS = "connection connector description breaker rate concurrency".split(" ");

const SERVERS = { hint: "Each as `HOST:PORT`, separated by commas." };

/** Plainer words than the reference has, by `CONNECTOR.FIELD`. */
const WORDING: Record<string, Partial<Setting>> = {
  "http.base_url": {
    placeholder: "https://api.example.com/v1",
    hint: "Each step adds its own path to this address.",
  },
  "file.root": {
    label: "Folder",
    placeholder: "/srv/exchange",
    hint: "An absolute path on the nodes, not on your computer. Steps stay inside this folder.",
  },
  "sql.password": { hint: "" },
  "ftp.root": { label: "Folder" },
  "sftp.root": { label: "Folder" },
  "smb.root": { label: "Shared folder" },
  "smb.password": { isRequired: true },
  "snowflake.private_key": { isRequired: true },
  "kafka.servers": SERVERS,
  "nats.servers": SERVERS,
  "soap.wss_user": { label: "WS-Security user" },
  "soap.wss_password": { label: "WS-Security password" },
  "mail.smtp": { label: "SMTP server" },
  "mail.imap": { label: "IMAP server" },
  "object.credential": { label: "Secret key" },
  "delta.url": { label: "Folder or bucket" },
  "delta.credential": { label: "Storage secret key" },
  "iceberg.url": { label: "Folder or bucket" },
  "iceberg.credential": { label: "Storage secret key" },
  "iceberg.catalog_credential": { label: "Catalog token or client secret" },
  "data.credential": { label: "Key", isRequired: true },
};

export function isSecret({ schema }: { schema: FieldSchema }): boolean {
  return schema["x-kind"] === "credential";
}

export function isDatabase(component: Component): boolean {
  return component.type === "sql";
}

export function layoutOf(component: Component, values: Fields, method?: Method): Layout {
  const declared = fieldsOf(component.fields);
  const complete = (setting: Setting): ShownSetting => {
    const [key] = setting.path;
    const field = declared.find((each) => each.key === key);
    return {
      label: labelOf(field?.name ?? key),
      schema: field?.schema ?? {},
      isRequired: setting.path.length === 1 && field?.isRequired,
      isMultiline: MULTILINE.has(key),
      ...WORDING[`${component.type}.${key}`],
      ...setting,
    };
  };
  const layout: Layout = {
    address: [],
    signIn: (method?.settings ?? []).map(complete),
    more: (method?.more ?? []).map(complete),
  };
  const current = (name: string) =>
    name === "url" && isDatabase(component)
      ? `${splitUrl(databaseUrl(values)).scheme}://`
      : (values[name] ?? component.fields.properties?.[name]?.default);
  const unneeded = keysOf(methodsOf(component, values)).add("ca_file");
  for (const { name, schema } of declared) if (!applies(schema, current)) unneeded.add(name);
  // A value that does not apply stays visible, so that the user can remove it.
  const hidden = new Set(
    [...unneeded].filter((name) => valueOf(values, { path: [name] }) === undefined),
  );
  if (methodsOf(component, values).length) hidden.add("auth");
  for (const name of keysOf(method ? [method] : [])) hidden.add(name);
  if (isDatabase(component)) hidden.add("url");
  // Brokers and mail servers refuse an unencrypted address until `tls` is off.
  const showsTls = component.fields.properties?.tls?.default === "verify";
  const rank = (name: string) => Number(!["host", "port"].includes(name));
  const ordered = declared.toSorted((a, b) => rank(a.name) - rank(b.name));
  for (const { key, name, schema, isRequired } of ordered) {
    if (hidden.has(name)) continue;
    const isCommon = component.addresses.includes(name) && !RARE.has(name);
    const isMain = isRequired || isCommon || (name === "tls" && showsTls);
    const group = !isMain
      ? "more"
      : isSecret({ schema }) || SIGN_IN.has(name)
        ? "signIn"
        : "address";
    layout[group].push(complete({ path: [key] }));
  }
  for (const { key, schema } of unknownFields(values, [component.fields], FILE_FIELDS)) {
    layout.more.push(complete({ path: [key], schema }));
  }
  return layout;
}

/** Return a setting's value. A template's placeholder counts as no value. */
export function valueOf(values: Fields, { path }: Pick<Setting, "path">): unknown {
  const value = valueAt(values, path);
  return value == null || isPlaceholder(value) ? undefined : value;
}

/** Return the URL of a database. Of a placeholder, only the kind of database is kept. */
export function databaseUrl(values: Fields): string {
  const url = String(values.url ?? "");
  return isPlaceholder(url) ? `${splitUrl(url).scheme}:///` : url;
}

/** Return the label of the first required field that has no value. */
export function missingField(component: Component, values: Fields, except?: string) {
  const method = methodOf(component, values);
  const { address, signIn } = layoutOf(component, values, method);
  const missing = [...address, ...signIn].find(
    (each) =>
      each.path[0] !== except &&
      (each.isRequired || isPlaceholder(valueAt(values, each.path) ?? "")) &&
      valueOf(values, each) === undefined,
  );
  if (component.type === "sftp" && missing?.path[0] === "password") return "A password or key";
  const lacksMethod = !method && component.type === "salesforce";
  return (
    (isDatabase(component) ? missingPart(databaseUrl(values)) : undefined) ??
    missing?.label ??
    (lacksMethod ? "Sign-in method" : undefined)
  );
}

export function whyMissing(component: Component, values: Fields): string {
  const missing = missingField(component, values);
  if (missing === "Refresh token") return "Connect an account first.";
  return missing ? `${missing} is required.` : "";
}

/** Return why a connection cannot be saved or tested yet, or an empty string if it can. */
export function whyIncomplete(catalog: Catalog, files: Files, environment: string, name: string) {
  const connection = findConnection(files, environment, name);
  if (!connection) return "Fill in the connection first.";
  const component = findComponent(catalog, "connection", connection.settings);
  return component ? whyMissing(component, valuesOf(connection)) : "";
}
