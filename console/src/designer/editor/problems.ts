/** Lint the text on the server as it changes, and locate the findings. */

import { Text } from "@codemirror/state";
import { useEffect, useState } from "react";
import { request } from "@/api/client";
import type { Schema } from "@/api/client";
import { useCan } from "@/app/session";
import type { CardProblem } from "@/diagram/ProcessDiagram";
import type { KeyPath } from "@/process/document";
import { parseProcess, pathAtOffset, TRIGGER } from "@/process/model";
import type { Process } from "@/process/model";
import { inFormWords } from "../forms/advice";
import { hasOwner } from "../forms/invalidEntries";
import type { PlacedEntry } from "../forms/invalidEntries";
import { fieldLabel } from "../forms/labels";
import { keySettingOf, wordsOf } from "../guarantees/repeats";
import type { KeySetting } from "../guarantees/repeats";
import { fileSource, readingOf } from "../samples/previewFile";
import type { Sample } from "../samples/SampleProvider";
import { whyRefused } from "../samples/untypedNumbers";

const PAUSE_MS = 400;

export interface Problem {
  severity: "error" | "warning";
  /** The problem and its remedy, with the names that settings have in the file. */
  message: string;
  /** The remedy alone. */
  fix?: string;
  /** The type of the step or trigger. */
  type?: string;
  /** The name of the setting, if the problem is about one of them as a whole. */
  setting?: string;
  location: string;
  /** The offsets in the linted text. A problem in another file has none. */
  range?: { from: number; to: number };
  /** The path of the step, or `TRIGGER`. */
  path?: string;
  keyPath: KeyPath;
  /** The setting with which the step or trigger must name its record. */
  asks?: KeySetting;
}

export interface LintResult {
  /** The text that was linted, which may be older than the editor's. */
  text?: string;
  problems: Problem[];
  /** Absent while the process has errors. */
  guarantees?: Schema<"GuaranteeShape">[];
  failure?: Error;
}

function describe({ message, fix, path, code, severity }: Schema<"FindingShape">): string {
  // Some messages have the field as their subject.
  const subject = /^(must|needs|is|has) /.test(message) ? `${path.split(".").at(-1)} ` : "";
  const text = subject + (fix ? `${message}${/^[A-Z]/.test(fix) ? "." : ";"} ${fix}` : message);
  // An error already says how to accept its code.
  const acceptance = code && severity === "warning" ? ` Its code is \`${code}\`.` : "";
  return (/[.?!]$/.test(text) ? text : `${text}.`) + acceptance;
}

/** A test case goes stale when a step is removed or renamed, and the editor does not show its file. */
function inTestCase(finding: Schema<"FindingShape">): Schema<"FindingShape"> {
  const message = `A test case is invalid: ${finding.message}`;
  return { ...finding, message, fix: "edit or delete the test case under Tests" };
}

export function locate(findings: Schema<"FindingShape">[], file: string, text: string): Problem[] {
  const process = parseProcess(text);
  const lines = Text.of(text.split("\n"));
  const isWarning = ({ severity }: Schema<"FindingShape">) => Number(severity !== "error");
  const errorsFirst = findings.toSorted((a, b) => isWarning(a) - isWarning(b));
  return errorsFirst.map((finding) => {
    const { severity } = finding;
    const message = describe(finding.file.startsWith("tests/") ? inTestCase(finding) : finding);
    if (finding.file !== file) {
      return { severity, message, location: `${finding.file}, line ${finding.line}`, keyPath: [] };
    }
    const line = lines.line(Math.max(1, Math.min(finding.line, lines.lines)));
    const from = Math.min(line.from + Math.max(0, finding.column - 1), line.to);
    const token = /^(?:"[^"]*"|'[^']*'|.[^,}]*)/.exec(text.slice(from, line.to))?.[0] ?? "";
    const path = pathAtOffset(process, from);
    const step = process.byPath.get(path ?? "");
    const type = path === TRIGGER ? String(process.trigger?.type) : step?.type;
    const keyPath = [...finding.path.matchAll(/\[(\d+)\]|[^.[]+/g)].map(([key, index]) =>
      index ? Number(index) : key,
    );
    const location = ownerName(process, path);
    const range = { from, to: from + token.length };
    const [fix, asks] = [finding.fix, keySettingOf(finding)];
    const isSetting = keyPath.length === (step?.keyPath.length ?? 1) + 1;
    const setting = path && isSetting ? String(keyPath.at(-1)) : undefined;
    return { severity, message, fix, type, setting, location, range, path, keyPath, asks };
  });
}

/** Return a problem in the words of the form in which it is solved. */
export function adviceOf({ message, type = "", setting, path, asks }: Problem): string {
  if (asks) return `${wordsOf(asks).risk} ${wordsOf(asks).question}`;
  const text = inFormWords(message, type);
  if (!setting || !text.startsWith(`${setting} `)) return text;
  const label = fieldLabel({ type, kind: path === TRIGGER ? "trigger" : "step" }, setting);
  return `“${label}”${text.slice(setting.length)}`;
}

/** Return a problem if the process would refuse the file of its sample, or read other values. */
export function fileProblems(
  process: Process,
  sample: Pick<Sample, "warnings" | "reading">,
): Problem[] {
  const source = fileSource(process);
  if (!source) return [];
  const path = source.step?.path ?? TRIGGER;
  const place = { location: ownerName(process, path), path, keyPath: [] };
  if (sample.reading && sample.reading !== readingOf(source.fields)) {
    const message =
      "The sample was read with other file settings, so a run of the draft may differ from the deployed process. Under Input, upload the file again.";
    return [{ severity: "warning", message, ...place }];
  }
  const message = whyRefused(process, sample);
  return message ? [{ severity: "error", message, ...place }] : [];
}

/** Add the invalid entries of the steps that still exist. */
export function withEntries(
  lint: LintResult,
  entries: readonly PlacedEntry[],
  process: Process,
): LintResult {
  const own = entries
    .filter((entry) => hasOwner(entry, process))
    .map(({ owner: path, message }): Problem => {
      return { severity: "error", message, location: ownerName(process, path), path, keyPath: [] };
    });
  return own.length ? { ...lint, problems: [...own, ...lint.problems] } : lint;
}

export function ownerName(process: Process, path = ""): string {
  return process.byPath.get(path)?.id ?? (path === TRIGGER ? "Trigger" : "Process");
}

export function byCard(problems: readonly Problem[]): Map<string, CardProblem> {
  const cards = new Map<string, CardProblem>();
  for (const problem of problems) {
    const [{ path, severity }, message] = [problem, adviceOf(problem)];
    if (!path) continue;
    const earlier = cards.get(path);
    cards.set(path, {
      tone: severity === "error" ? "danger" : (earlier?.tone ?? "warning"),
      message: earlier ? `${earlier.message}\n${message}` : message,
    });
  }
  return cards;
}

/** Lint `text` as the file `path`, after a pause in the changes. */
export function useLint(
  text: string,
  path: string,
  environment: string | undefined,
  files: Readonly<Record<string, string>> | undefined,
): LintResult {
  const [result, setResult] = useState<LintResult>({ problems: [] });
  const mayLint = useCan()({ permission: "process.design", environment, anywhere: true });
  const allFiles = JSON.stringify({ ...files, [path]: "" });
  useEffect(() => {
    if (!mayLint) return;
    const controller = new AbortController();
    const { signal } = controller;
    const timer = setTimeout(async () => {
      const body = { environment, files: { ...(JSON.parse(allFiles) as object), [path]: text } };
      try {
        const { findings, guarantees } = await request("post", "/lint", { body, signal });
        setResult({ text, problems: locate(findings, path, text), guarantees: guarantees?.[path] });
      } catch (error) {
        if (!signal.aborted) setResult({ text, problems: [], failure: error as Error });
      }
    }, PAUSE_MS);
    return () => {
      clearTimeout(timer);
      controller.abort();
    };
  }, [text, path, environment, allFiles, mayLint]);
  return mayLint ? result : NOT_PERMITTED;
}

const NOT_PERMITTED: LintResult = {
  problems: [],
  failure: new Error("You need the permission process.design to check a process for problems."),
};
