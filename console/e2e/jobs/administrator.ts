/** Prepare a cluster outside the browser, with its admin token. */

import { execFileSync } from "node:child_process";
import { mkdirSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import type { APIRequestContext } from "@playwright/test";
import { expect } from "../fixtures";
import { PYTHON, ROOT } from "../startCluster";

interface Cluster {
  url: string;
  context: string;
  adminToken: string;
  folder: string;
}

export function administrator(cluster: Cluster, request: APIRequestContext) {
  /** Run a command, whose words are separated by spaces. */
  function molecule(words: string, input = "") {
    const command = ["-m", "molecule", ...words.split(" "), "--context", cluster.context];
    execFileSync(PYTHON, command, { cwd: ROOT, input });
  }
  /** Read from the REST API, or post `data` to it. */
  async function api(path: string, data?: object) {
    const response = await request.fetch(`${cluster.url}/api/v1${path}`, {
      method: data ? "POST" : "GET",
      headers: { authorization: `Bearer ${cluster.adminToken}` },
      data,
    });
    await expect(response).toBeOK();
    return response.json();
  }
  /** Write files to the cluster's folder, and apply the folder to `dev`. */
  function apply(files: Record<string, string>) {
    for (const [name, text] of Object.entries(files)) {
      const path = join(cluster.folder, name);
      mkdirSync(dirname(path), { recursive: true });
      writeFileSync(path, text);
    }
    molecule(`apply -f ${cluster.folder} --environment dev`);
  }
  return { molecule, api, apply };
}
