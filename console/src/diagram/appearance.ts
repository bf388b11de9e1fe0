/** Choose the icon, colour and captions of steps and triggers. */

import { Construction } from "lucide-react";
import type { LucideIcon } from "lucide-react";
import type { Schema } from "@/api/client";
import { describeCondition } from "@/designer/forms/conditions/conditions";
import type { Fields } from "@/process/document";
import { PLACEHOLDER } from "@/process/model";
import type { StepList } from "@/process/model";
import { readSchedule } from "@/process/schedules";
import type { Tone } from "@/ui/Badge";
import { iconNamed } from "./icons";

/** The part of a catalog entry that says how a component looks. */
export type Presentation = Pick<
  Schema<"ComponentShape">,
  "type" | "kind" | "title" | "system" | "group" | "icon"
>;

export interface Appearance {
  icon: LucideIcon;
  tone: Tone;
}

export const PLACEHOLDER_APPEARANCE: Appearance = { icon: Construction, tone: "warning" };

const TONES = new Map<string, Tone>([
  ["transform", "accent"],
  ["lists", "accent"],
  ["data", "accent"],
  ["control", "neutral"],
  ["waiting", "neutral"],
]);

/** Without a component, such as one of an extension that is not installed, the look is generic. */
export function appearanceOf(component: Presentation | undefined): Appearance {
  const tone = component?.kind === "trigger" ? "success" : TONES.get(component?.group ?? "");
  return { icon: iconNamed(component?.icon), tone: tone ?? "info" };
}

/** Return a title with its system, such as "Database: Insert or update rows". */
export function fullTitle({ system, title }: Presentation): string {
  return system ? `${system}: ${title}` : title;
}

function letters(text: string): string {
  return text.toLowerCase().replace(/[^a-z0-9]/g, "");
}

/** Return a step's name and what kind of step it is. A title replaces an ID that repeats the type. */
export function namesOf(step: Fields, component: Presentation | undefined) {
  const id = String(step.id ?? "");
  const [, stem = "", number] = /^(.*?)(?:-(\d+))?$/s.exec(id) ?? [];
  if (component && !step.label && letters(stem) === letters(component.type)) {
    const name = number ? `${component.title} ${number}` : component.title;
    return { name, kind: component.system ?? "" };
  }
  const name = String(step.label || id || "Step without an ID");
  if (step.type === PLACEHOLDER) return { name, kind: "Not translated" };
  return { name, kind: component?.title ?? String(step.type ?? "") };
}

function brief(value: unknown): string {
  if (Array.isArray(value)) return value.map(brief).join(", ");
  return value == null || typeof value === "object" ? "" : String(value);
}

function briefSetting(fields: Fields, name: string): string {
  const text = brief(fields[name]);
  return ["if", "until"].includes(name) ? describeCondition(text) : text;
}

const DETAILS = "connection if until process queue table signal cron every path by status format";

/** Return the one setting that says most about a step or trigger, and does not repeat its kind. */
export function detailOf(fields: Fields, kind = ""): string {
  const { repeat, time } = readSchedule(fields);
  if (repeat === "daily") return `Daily at ${time}`;
  if (repeat === "weekdays") return `Mon–Fri at ${time}`;
  return (
    DETAILS.split(" ")
      .map((name) => briefSetting(fields, name))
      .find((detail) => detail && detail.toLowerCase() !== kind.toLowerCase()) ?? ""
  );
}

export function captionOf(list: StepList): string {
  const { settings } = list;
  const condition = briefSetting(settings, "if") || brief(settings.is ?? settings.errors);
  return condition ? `${list.name}: ${condition}` : list.name;
}

/** Return whether a step names the records that it must not repeat in any later run. */
export function runsOnce({ type, once_per, effect_key, exactly_once }: Fields): boolean {
  const recordsKeys = exactly_once ?? type === "transaction";
  return once_per != null || (effect_key != null && recordsKeys === true);
}
