/** Connect to the systems of `EmptyCluster`, and read what a job leaves in its folder. */

import { readFileSync, readdirSync } from "node:fs";
import { join } from "node:path";
import type { Locator, Page } from "@playwright/test";
import { expect } from "../fixtures";
import type { EmptyCluster, NewUser } from "./newUser";

/** Return the lines of the only file in the folder `errors`. */
export function errorLines(folder: string) {
  const [name = "", ...others] = readdirSync(join(folder, "errors"));
  expect(others).toEqual([]);
  return readFileSync(join(folder, "errors", name), "utf8")
    .trimEnd()
    .split(/\r?\n/);
}

export const field = (scope: Page | Locator, label: string) =>
  scope.getByLabel(label, { exact: true });

/** Run a statement in the cluster's database, and return its rows. */
export async function runSql({ systems }: EmptyCluster, statement: string) {
  const body = JSON.stringify([statement]);
  return (await (await fetch(`${systems}/control/sql`, { method: "POST", body })).json())[0];
}

/** Finish a template's form for a file: name its database and its folder, and create the draft. */
export async function connectFile(
  page: Page,
  user: NewUser,
  template: string,
  cluster: EmptyCluster,
) {
  await enterDatabase(user, page.getByRole("group", { name: `${template}-db` }), cluster);
  await user.type(field(page, "Folder"), cluster.folder);
  await user.press("Create draft");
}

export async function enterDatabase(user: NewUser, form: Locator, { database }: EmptyCluster) {
  await user.type(field(form, "Host"), "127.0.0.1");
  await user.type(field(form, "Port"), String(database.port));
  await user.type(field(form, "Database"), "postgres");
  await user.type(field(form, "User"), "tester");
  await user.type(field(form, "Password"), database.password);
}
