/** A connection is a file of its own, and an address in the environment's file. */

import type { Fields } from "@/process/document";
import { setValue } from "@/process/edit";
import { emptyEnvironment, environmentPath, fieldsAt, pathsIn, without } from "../files";
import type { Files } from "../files";

export interface Connection {
  name: string;
  path: string;
  /** The fields of the connection's file, with those under `options` at the top level. */
  settings: Fields;
  address: Fields;
}

/** Marks a template's addresses. The domain is reserved, so it never resolves. */
export const PLACEHOLDER = "replace-me.invalid";

export function isPlaceholder(address: unknown): boolean {
  return JSON.stringify(address).includes(PLACEHOLDER);
}

/** The fields that a file has outside `options`. Only `auth` may be in either place. */
const TOP_LEVEL = [
  "connection",
  "connector",
  "description",
  "auth",
  "breaker",
  "rate",
  "concurrency",
];

export function readSettings(text: string | undefined): Fields {
  const own = fieldsAt(text);
  const options = Object.entries(fieldsAt(text, ["options"])).filter(([key]) => !(key in own));
  return Object.fromEntries(
    [...Object.entries(own), ...options].filter(([key]) => key !== "options"),
  );
}

/** Return the content of a connection's file. A setting stays where `original` has it. */
function fileFields(settings: Fields, original: string): Fields {
  const before = fieldsAt(original, ["options"]);
  const own: Fields = {};
  const options: Fields = {};
  for (const [key, value] of Object.entries(settings)) {
    (TOP_LEVEL.includes(key) && !(key in before) ? own : options)[key] = value;
  }
  return Object.keys(options).length ? { ...own, options } : own;
}

export function listConnections(files: Files, environment: string): Connection[] {
  const addresses = files[environmentPath(environment)];
  return pathsIn(files, "connections").map((path) => {
    const settings = readSettings(files[path]);
    const name = String(settings.connection);
    return { name, path, settings, address: fieldsAt(addresses, ["connections", name]) };
  });
}

export function findConnection(files: Files, environment: string, name: string) {
  return listConnections(files, environment).find((each) => each.name === name);
}

export function newConnection(name: string, connector: string): Connection {
  return { name, path: `connections/${name}.yaml`, settings: { connector }, address: {} };
}

/** Return the settings that apply in the environment, whose null clears a field of the file. */
export function valuesOf({ settings, address }: Connection): Fields {
  const entries = Object.entries({ ...settings, ...address });
  return Object.fromEntries(entries.filter(([, value]) => value != null));
}

/** Return the connection with these values. Each stays in its file, or goes where `isAddress` says. */
export function withValues(
  connection: Connection,
  values: Fields,
  isAddress: (key: string) => boolean,
): Connection {
  const before = valuesOf(connection);
  const settings = { ...connection.settings };
  const address = { ...connection.address };
  for (const key of Object.keys({ ...before, ...values })) {
    const value = values[key];
    if (isSame(value, before[key])) continue;
    if (!(key in address) && !isAddress(key)) settings[key] = value;
    else address[key] = isSame(value, settings[key]) ? undefined : (value ?? null);
  }
  return { ...connection, settings: defined(settings), address: defined(address) };
}

function isSame(a: unknown, b: unknown): boolean {
  return JSON.stringify(a) === JSON.stringify(b);
}

function defined(fields: Fields): Fields {
  return Object.fromEntries(Object.entries(fields).filter(([, value]) => value !== undefined));
}

function withAddress(files: Files, environment: string, name: string, address?: Fields): Files {
  const path = environmentPath(environment);
  const text = setValue(
    files[path] ?? emptyEnvironment(environment),
    ["connections", name],
    address,
  );
  const isEmpty = !Object.keys(fieldsAt(text, ["connections"])).length;
  return { ...files, [path]: isEmpty ? setValue(text, ["connections"], undefined) : text };
}

/** Add or change a connection. `original` is the text of its file, whose layout is kept. */
export function withConnection(
  files: Files,
  environment: string,
  { name, path, settings, address }: Connection,
  original = "",
): Files {
  const text = setValue(original, [], fileFields({ connection: name, ...settings }, original));
  return withAddress({ ...files, [path]: text }, environment, name, address);
}

export function withoutConnection(files: Files, environment: string, connection: Connection) {
  return withAddress(without(files, connection.path), environment, connection.name);
}

const MAIN_ADDRESSES = ["base_url", "url", "host", "servers", "smtp", "imap", "root", "listen"];

/** Return the address by which people recognize a connection. */
export function addressOf({ address }: Connection): string {
  return String(MAIN_ADDRESSES.map((key) => address[key]).find(Boolean) ?? "");
}
