import { spawn } from "node:child_process";
import { once } from "node:events";
import { resolve } from "node:path";
import { createInterface } from "node:readline";

export const ROOT = resolve(import.meta.dirname, "../..");
export const PYTHON = resolve(ROOT, process.env.MOLECULE_VENV ?? ".venv", "bin/python");

/** Start a Python module, and return its first line of output and a function that stops it. */
export async function startPython(args: string[], env: NodeJS.ProcessEnv = {}) {
  const child = spawn(PYTHON, ["-m", ...args], {
    cwd: ROOT,
    env: { ...process.env, ...env },
    stdio: ["ignore", "pipe", "inherit"],
  });
  const exited = once(child, "exit");
  const [line] = await Promise.race([once(createInterface(child.stdout), "line"), exited]);
  if (typeof line !== "string") throw new Error(`${args.join(" ")} exited with code ${line}`);
  const stop = async () => {
    child.kill("SIGINT");
    await exited;
  };
  return { line, stop };
}

/** Start the showcase cluster, unless `SHOWCASE` already describes one. */
export default async function startCluster() {
  if (process.env.SHOWCASE) return;
  const { line, stop } = await startPython(["tests.console.showcase"]);
  process.env.SHOWCASE = line;
  return stop;
}
