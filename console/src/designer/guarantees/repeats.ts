/** The question that a write without a key raises, and the settings that answer it. */

import type { Schema } from "@/api/client";
import type { Fields } from "@/process/document";

const CODE = "missing_once_per";
const NAME_LENGTH_MAX = 63;

/** The setting that names the record. */
export type KeySetting = "dedup" | "once_per" | "effect_key" | "exactly_once" | "merge";

/** Return the setting that a finding asks for, if it is one of the step or trigger itself. */
export function keySettingOf({ code, path, fix }: Schema<"FindingShape">): KeySetting | undefined {
  if (code !== CODE) return undefined;
  if (path === "trigger") return "dedup";
  if (fix.includes("`mode: merge")) return "merge";
  return (["once_per", "exactly_once", "effect_key"] as const).find((name) =>
    fix.includes(`\`${name}: `),
  );
}

export function wordsOf(setting: KeySetting) {
  if (setting === "dedup") {
    return {
      risk: "A caller may send the same request again, and the process would then repeat its work.",
      question: "Which field identifies a request?",
      confirm: "Run each request once",
      decline: "Requests have no such field",
    };
  }
  return {
    risk: "The same record can reach this step again, for example in the next run.",
    question: `Which ${setting === "merge" ? "column" : "field"} identifies a record?`,
    confirm: setting === "merge" ? "Keep one row for each" : "Send each record once",
    decline: "Send it every time",
  };
}

/** Return the fields to set. Keys are shared, so `owner` names the process and the step. */
export function withKey(setting: KeySetting, key: string, owner: string): Fields {
  const effect_key = `${JSON.stringify(`${owner} `)} & (${key})`;
  switch (setting) {
    case "dedup":
      return { dedup: key };
    case "merge":
      return { mode: "merge", key: [key] };
    case "effect_key":
      return { effect_key };
    case "exactly_once":
      return { exactly_once: true, effect_key };
    case "once_per": {
      const name = owner.replaceAll(/[^\w.-]/g, ".").slice(1 - NAME_LENGTH_MAX);
      return { once_per: { [name.replace(/^(?![A-Za-z_])/, "_")]: key } };
    }
  }
}

/** Return the fields that state that a repeat is meant. */
export function withoutKey(setting: KeySetting, current: Fields): Fields {
  if (setting === "dedup") return { dedup: "none" };
  return { accept_warnings: [...[current.accept_warnings ?? []].flat(), CODE] };
}
