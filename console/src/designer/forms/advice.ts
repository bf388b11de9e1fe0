/** Word the server's advice, which names the settings of a file, as the forms do. */

import { parseYaml } from "@/process/document";
import { UNFINISHED } from "./conditions/conditions";
import { fieldLabel, hasOwnLabel } from "./labels";

const SETTING = /`(options\.)?([a-z][a-z_]*)(?:: ([^`]+))?`/g;
/** The words after which a setting is meant as it is written, and not as an example. */
const INSTRUCTION = /\b(add|set|use|write|declare|with)( the line)? $/i;

/** The words after a setting that belongs to another step or to the trigger. */
const ELSEWHERE = /^ (on|in|to) (the|that|it|each|step)\b/;

/** Replace each setting, such as `on_error: fail`, with its label. `type` is the step's. */
export function inFormWords(text: string, type = ""): string {
  if (text.includes(UNFINISHED.slice(1))) return "A rule is not finished. Complete or remove it.";
  return text.replace(SETTING, (whole, options: string | undefined, name: string, value) => {
    const owner = { type: options ? "options" : type, kind: "step" };
    // A single word without a value may be one of the user's own fields.
    if (!value && !(name.includes("_") && hasOwnLabel(owner, name))) return whole;
    return `“${fieldLabel(owner, name)}”${value ? ` = \`${String(value)}\`` : ""}`;
  });
}

export interface Proposal {
  name: string;
  value: unknown;
  label: string;
}

/** Return the settings among `names` that a remedy spells out completely. */
export function proposalsIn(fix: string, type: string, names: readonly string[]): Proposal[] {
  return [...fix.matchAll(SETTING)].flatMap(
    ({ 0: whole, 1: options, 2: name = "", 3: written, index }) => {
      const isComplete = written && !/\.\.\.|…|\b[A-Z]{3,}\b/.test(written);
      if (options || !isComplete || !names.includes(name)) return [];
      if (ELSEWHERE.test(fix.slice(index + whole.length))) return [];
      const { data: value, error } = parseYaml(written);
      const before = fix.slice(0, index);
      const isAlternative = /(,| or) $/.test(before) && before.includes(`set \`${name}: `);
      if (error || !(isAlternative || INSTRUCTION.test(before))) return [];
      const label =
        name === "accept_warnings"
          ? "Accept this warning"
          : `Set “${fieldLabel({ type, kind: "step" }, name)}” to ${written}`;
      return [{ name, value, label }];
    },
  );
}
