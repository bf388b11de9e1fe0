/** Name the records and executions that the server's plans and errors mention by ID. */

import type { Schema } from "@/api/client";
import { capitalize } from "@/ui/format";

type Plan = Pick<Schema<"BulkShape">, "effects" | "mentioned">;

const EXAMPLE = /(For|judged by) (?:dead letter |execution )?(\d+\.\d+|e[0-9a-z]{20})\b/;
const EXECUTION =
  /(?:(?:the (failed) )?([Ee]xecution) |(?<=\b(?:as|repair|retry) ))(e[0-9a-z]{20})\b/g;
/** Matches a text whose last word already describes the execution that follows, as in "the child". */
const DESCRIBED = /\b(?!(?:and|because|but|if|since|that|until|when) $)[a-z]+ $/;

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
    const article = execution === own ? "this" : noun ? "another" : "the other";
    const words = [article, failed, "execution"].filter(Boolean).join(" ");
    const text =
      noun === "Execution"
        ? capitalize(words)
        : noun && !failed && DESCRIBED.test(before)
          ? noun
          : words;
    parts.push({ text: before }, { text, execution });
    at = index + whole.length;
  }
  return [...parts, { text: message.slice(at) }];
}

/** Return where a failure's data is. A position in a list is left out if the record has a name. */
export function placeOf({ location, record }: Pick<Schema<"NextStep">, "location" | "record">) {
  const position = /(^|, )record (\d+)(?=, column |$)/;
  return location.replace(position, record ? "" : "$1item $2 of its list").replace(/^, /, "");
}
