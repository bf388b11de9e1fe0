/** A connection is a file of its own, and an address in the environment's file. */

import type { Fields } from "@/process/document";
import { setValue } from "@/process/edit";
import { emptyEnvironment, environmentPath, fieldsAt, pathsIn, without } from "../files";
import type { Files } from "../files";

export interface Connection {
  name: string;
  path: string;
  settings: Fields;
  address: Fields;
}

/** Marks a template's addresses. The domain is reserved, so it never resolves. */
export const PLACEHOLDER = "replace-me.invalid";

export function isPlaceholder(address: unknown): boolean {
  return JSON.stringify(address).includes(PLACEHOLDER);
}

export function listConnections(files: Files, environment: string): Connection[] {
  const addresses = files[environmentPath(environment)];
  return pathsIn(files, "connections").map((path) => {
    const settings = fieldsAt(files[path]);
    const name = String(settings.connection);
    return { name, path, settings, address: fieldsAt(addresses, ["connections", name]) };
  });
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
  const text = setValue(original, [], { connection: name, ...settings });
  return withAddress({ ...files, [path]: text }, environment, name, address);
}

export function withoutConnection(files: Files, environment: string, connection: Connection) {
  return withAddress(without(files, connection.path), environment, connection.name);
}
