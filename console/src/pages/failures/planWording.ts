/** Name the records and executions that the server's plans and errors mention by ID. */

import type { Schema } from "@/api/client";
import { isAlias } from "@/api/site";
import { businessKeys } from "@/pages/executions/execution";
import type { Execution } from "@/pages/executions/execution";
import { capitalize } from "@/ui/format";

type Plan = Pick<Schema<"BulkShape">, "effects" | "mentioned">;

const EXAMPLE = /(For|judged by) (?:dead letter |execution )?(\d+\.\d+|e[0-9a-z]{20})\b/;
/** Matches an execution's ID, or a child's, unless it only starts an effect key. */
const EXECUTION =
  /(?:(?:the (failed) )?([Ee]xecution)[ :]|(?<=^| ))(e[0-9a-z]{20}(?:~\d+)*)(?![\w/]|~\d)/g;
/** An error may quote a document, so an ID without a noun counts only among the server's words. */
const BEFORE_ID = /\b(?:(as|repair|resume|retry)|by|doubt in|(?:input|letters?) of|parent) $/;
const AFTER_ID = /^(?: is (?:[A-Z_]{4,}\b|a child)| has not finished|, which )/;
/** Matches a text whose last word already describes the execution that follows, as in "the child". */
const DESCRIBED = /\b(?!(?:and|as|because|but|by|from|if|of|since|that|until|when) $)[a-z]+ $/;

/** Return the lines of a bulk plan, with the business key of each item that serves as an example. */
export function planLines({ effects = [], mentioned = [] }: Plan): string[] {
  return effects.map((line) =>
    line.replace(EXAMPLE, (_, words, id) => {
      // Dead letters of different sites can have the same ID.
      const record = mentioned.find(
        (each) => each.id === id && (!each.site || line.startsWith(`${each.site}: `)),
      )?.record;
      const isNamed = record && !record.startsWith("[");
      return `${words} ${isNamed ? record : /^(\S+: )?1 /.test(line) ? "this one" : "one of them"}`;
    }),
  );
}

/** Split a message at the executions that it mentions, so that a link can replace each ID. */
export function splitAtExecutions(message: string, own?: string) {
  const parts: { text: string; execution?: string }[] = [];
  let at = 0;
  for (const { 0: whole, 1: failed, 2: noun, 3: execution, index } of message.matchAll(EXECUTION)) {
    const before = message.slice(at, index);
    const lead = noun ? null : BEFORE_ID.exec(before);
    if (!noun && !lead && !AFTER_ID.test(message.slice(index + whole.length))) continue;
    const article = execution === own ? "this" : lead?.[1] ? "the other" : "another";
    const words = [article, failed, "execution"].filter(Boolean).join(" ");
    const isDescribed = noun ? !failed && DESCRIBED.test(before) : before.endsWith("parent ");
    const isFirst = noun === "Execution" || (!noun && index === 0);
    const text = isFirst ? capitalize(words) : isDescribed ? "execution" : words;
    parts.push({ text: before }, { text, execution });
    at = index + whole.length;
  }
  return [...parts, { text: message.slice(at) }];
}

/**
 * Name the record of an in-doubt request, or the first record of a batch. Empty if it is unknown.
 *
 * A record without a key, or in a batch, has just its position in its list.
 */
export function recordOf(
  {
    effect_key: key,
    document,
    record,
  }: Pick<Schema<"Doubt">, "effect_key" | "document" | "record">,
  execution: Pick<Execution, "track" | "site">,
): string {
  if (record && !/^[[(]/.test(record)) return record;
  // A step's own `effect_key` is computed from the record. A withheld one starts with a bracket.
  if (!/^(e[0-9a-z]{20}|[[(])/.test(key) && !isAlias(key, execution.site)) return `key ${key}`;
  const path = document.replace(/~\d+/g, ""); // An edit of the input marks its documents.
  if (!/^\d+(\.\d+)*$/.test(path)) return "";
  // An execution's business keys are those of its first input.
  if (path === "0") return businessKeys(execution) || "the first input";
  // A reply is the first child of its request's document, so zeros rarely stand for a list.
  const positions = path.split(".").map(Number).filter(Boolean).reverse();
  const items = (positions.length ? positions : [0]).map((at) => `item ${at + 1}`);
  return `${items.join(" of ")} of its list`;
}

/** Return where a failure's data is. A position in a list is left out if the record has a name. */
export function placeOf({ location, record }: Pick<Schema<"NextStep">, "location" | "record">) {
  const position = /(^|, )record (\d+)(?=, column |$)/;
  return location.replace(position, record ? "" : "$1item $2 of its list").replace(/^, /, "");
}
