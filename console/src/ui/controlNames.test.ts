import { readdirSync, readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { missingControls, whereToFind, withControlNames, WORDING } from "./controlNames";
import type { Control } from "./controlNames";

const PRODUCT = new URL("../../../molecule/", import.meta.url);
const SOURCES = [
  ...readdirSync(new URL("repair", PRODUCT)).map((name) => `repair/${name}`),
  "engine/operations/refused_records.py",
  "engine/recovery/repeated_changes.py",
  "model/runtime/failures/failure_codes.py",
  "model/runtime/versions/repair_profile.py",
  "node/actions/deployments/drift.py",
  "node/actions/deployments/merging/deployment_merge.py",
  "node/actions/deployments/merging/needed_settings.py",
  "node/actions/executions/dead_letters.py",
  "node/actions/repair/bulk_items.py",
  "scheduler/explanations/next_steps.py",
  "worker/write_order/write_guard.py",
].filter((path) => path.endsWith(".py"));
const WITHOUT_CONTROL = /`molecule (singer install|standby status|cluster release [^`]*)`/;
const FLAG_WITH_CONTROL =
  /--(repeat|overwrite|dismiss|skip|rows|merge|on-conflict|remove-needed)(?![\w-])/;
/** Wordings that the server has dropped, but that stored errors or older sites still have. */
const FORMER_MESSAGES: string[] = [];
const ID = "e01hzzzzzzzzzzzzzzzzz";

/** Return the strings of a Python file, with adjacent ones joined and an ID for each placeholder. */
function stringsOf(path: string): string[] {
  const code = readFileSync(new URL(path, PRODUCT), "utf8")
    .replace(/""".*?"""/gs, "")
    .replace(/^ *#.*/gm, "")
    .replace(/"\n\s*f?"/g, "")
    .replace(/\{(?!command\})[^{}\n]*\}/g, ID);
  const literals = (text: string) => [...text.matchAll(/"([^"\n]*)"/g)].map(([, each]) => each!);
  // Some messages take their command from a variable.
  const commands = literals(/ command = (".*)/.exec(code)?.[1] ?? '"why"');
  return literals(code).flatMap((text) =>
    text.includes("{command}") ? commands.map((each) => text.replace("{command}", each)) : text,
  );
}

// A concurrent build replaces `dist`, so the walk must not enter it.
function filesIn(folder: string): string[] {
  return readdirSync(new URL(folder, PRODUCT), { withFileTypes: true }).flatMap((entry) => {
    const path = folder + entry.name;
    if (!entry.isDirectory()) return [path];
    return entry.name === "dist" ? [] : filesIn(`${path}/`);
  });
}

const MESSAGES = filesIn("")
  .filter((path) => path.endsWith(".py") && !/^(cli|chaos|wire)\b/.test(path))
  .flatMap(stringsOf)
  .filter((text) => text.includes(" "));

test("every pattern rewords a message of the server", () => {
  // If this fails, add a pattern for the new wording, and move the old one to FORMER_MESSAGES.
  let texts = [...MESSAGES, ...FORMER_MESSAGES];
  const unused = WORDING.filter(([pattern, next]) => {
    const before = texts;
    texts = before.map((text) => text.replace(pattern, next as string));
    return texts.every((text, at) => text === before[at]);
  });
  expect(unused.map(([pattern]) => pattern.source)).toEqual([]);
});

test("no message of the server keeps a flag that has a control", () => {
  const hasFlag = (text: string) => FLAG_WITH_CONTROL.test(text);
  expect(MESSAGES.filter(hasFlag).map(withControlNames).filter(hasFlag)).toEqual([]);
});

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
  ["pay. With --repeat, step pay would", "pay. With “Allow repeats”, step pay would"],
  [
    "use `molecule repair --rows stored` or --dismiss",
    "repair with “Changed rows” set to “Send the stored rows” or “Dismiss”",
  ],
  ["pay. Use --version 4f2a", "pay. Roll back to the version that ran, then repair"],
  ["records. Repeat the command when it has finished", "records. Try again when it has finished"],
  ["HTTP 400: unknown option --repeat", "HTTP 400: unknown option --repeat"],
])("%s", (message, expected) => {
  expect(withControlNames(message)).toBe(expected);
});

test.each<[string, Control[], string]>([
  ["if the data is still current and complete, add --overwrite", ["overwrite"], ""],
  ["if that does no harm, add --repeat", ["overwrite"], "For “Allow repeats”, go there."],
  [
    "leave out what is outdated with `molecule repair --skip STEP`, or everything with --dismiss",
    ["repeat", "overwrite", "from"],
    "For “Dismiss” and “Leave out steps”, go there.",
  ],
  [
    "start after them (--from); if that does no harm, add --repeat",
    ["overwrite"],
    "For “Start at”, use “Inspect” on a dead letter. For “Allow repeats”, go there.",
  ],
])("a dialog says where its missing controls are: %s", (message, offered, expected) => {
  expect(whereToFind(missingControls(message, offered), "go there")).toBe(expected);
});

test("the question about an absent field names the form's choices", () => {
  const [message] = stringsOf("component/mappings/named_fields.py").filter((text) =>
    text.includes("empty or unchanged"),
  );
  expect(withControlNames(message!)).toContain(
    "set “The input has” to “Only changes” if the sender sends only changes, or to “Whole records” if",
  );
});
