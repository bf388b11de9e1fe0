import { readdirSync, readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { withControlNames } from "./controlNames";

const PRODUCT = new URL("../../../molecule/", import.meta.url);
const SOURCES = [
  ...readdirSync(new URL("repair", PRODUCT)).map((name) => `repair/${name}`),
  "engine/operations/refused_records.py",
  "engine/recovery/repeated_changes.py",
  "model/runtime/failure_codes.py",
  "model/runtime/repair_profile.py",
  "node/actions/deployments/drift.py",
  "node/actions/deployments/merging/deployment_merge.py",
  "node/actions/deployments/merging/needed_settings.py",
  "node/actions/executions/dead_letters.py",
  "node/actions/repair/bulk_items.py",
  "scheduler/explanations/next_steps.py",
  "worker/write_order/write_guard.py",
].filter((path) => path.endsWith(".py"));
const WITHOUT_CONTROL = /`molecule (singer install|standby status)`/;

/** Return the strings of a Python file, with adjacent ones joined and a word for each placeholder. */
function stringsOf(path: string): string[] {
  const code = readFileSync(new URL(path, PRODUCT), "utf8")
    .replace(/""".*?"""/gs, "")
    .replace(/"\n\s*f?"/g, "")
    .replaceAll("{command}", "why")
    .replace(/\{[^{}\n]*\}/g, "x");
  return [...code.matchAll(/"([^"\n]*)"/g)].map(([, text]) => text!);
}

test("the server's advice about failures and deployments names no command or flag", () => {
  const hasCommand = (text: string) => /--[a-z]|`(molecule|execution|deadletter) /.test(text);
  const messages = SOURCES.flatMap(stringsOf).filter((text) => / /.test(text) && hasCommand(text));
  expect(messages.length).toBeGreaterThan(35);
  const left = messages.map(withControlNames).filter(hasCommand);
  expect(left.filter((text) => !WITHOUT_CONTROL.test(text))).toEqual([]);
});

test.each([
  ["if that does no harm, add --repeat", "if that does no harm, repair with “Allow repeats”"],
  [
    "then use `molecule repair` with --overwrite to write it, or with --skip a/b or --dismiss",
    "then repair with “Allow overwriting” to write it, or with “Leave out steps” for a/b or “Dismiss”",
  ],
  [
    "discard the other changes with --overwrite.",
    "discard the other changes with “Discard these changes”.",
  ],
  [
    "the credential key is not set in dev: molecule credential set key --environment dev",
    "the credential key is not set in dev",
  ],
  ["HTTP 400: unknown option --repeat", "HTTP 400: unknown option --repeat"],
])("%s", (message, expected) => {
  expect(withControlNames(message)).toBe(expected);
});
