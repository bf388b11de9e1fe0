/**
 * Keep a file's reader in step with the numbers that a mapping converts.
 *
 * A reader refuses a whole file for `1.000` in a column without a type. A column whose text the
 * mapper converts therefore gets the type `text`.
 */

import { isFields, valueAt } from "@/process/document";
import { setValue } from "@/process/edit";
import { parseProcess } from "@/process/model";
import type { Process } from "@/process/model";
import { formatList } from "@/ui/format";
import { quoteName } from "../expressions/paths";
import { PLAIN } from "../mapper/recipes/numbers";
import { readRecipe } from "../mapper/recipes/recipe";
import { fileSource, formatOf } from "./previewFile";
import type { Sample, SampleDocument } from "./SampleProvider";

const REFUSAL = /^a process would refuse this file: .* add \{(.+): decimal\} to layout\.kinds/;

function columnsIn(warning: string): string[] {
  return REFUSAL.exec(warning)?.[1]?.split(": decimal, ") ?? [];
}

function describe(columns: readonly string[]): string {
  return `A value such as 1.000 in ${formatList(columns)} can be read in two ways. A process refuses the whole file, unless the data mapper converts such a field with Number and its format.`;
}

/** Word a preview's warning as the forms do. */
export function wordWarning(warning: string): string {
  return columnsIn(warning).length ? describe(columnsIn(warning)) : warning;
}

/** Return why the process would refuse the file from which its sample was read, if it would. */
export function whyRefused(process: Process, { warnings = [] }: Pick<Sample, "warnings">) {
  const source = fileSource(process);
  const layout = source?.fields.layout;
  if (!source || source.fields.schema || valueAt(layout, ["decimal"]) === ".") return undefined;
  const untyped = warnings.flatMap(columnsIn).filter((name) => !valueAt(layout, ["kinds", name]));
  return untyped.length ? describe(untyped) : undefined;
}

/** Return a sample's warnings, without a refusal that the process has since resolved. */
export function currentWarnings(process: Process, sample: Pick<Sample, "warnings">): string[] {
  const others = (sample.warnings ?? []).filter((each) => !columnsIn(each).length);
  const refusal = whyRefused(process, sample);
  return refusal ? [refusal, ...others] : others;
}

function convertedValues(to: unknown): string[] {
  if (isFields(to)) return Object.values(to).flatMap(convertedValues);
  const { value, conversion } = readRecipe(typeof to === "string" ? to : "");
  return conversion?.kind === "number" && conversion.from !== PLAIN ? [value] : [];
}

interface Inputs {
  documents: readonly SampleDocument[];
  stepInputs?: Readonly<Record<string, readonly SampleDocument[]>>;
}

/** Give the type `text` to each of the CSV file's columns that the mapping `to` reads as a number. */
export function withConvertedColumns(text: string, to: unknown, inputs: Inputs): string {
  const source = fileSource(parseProcess(text));
  if (!source || source.fields.schema) return text;
  const { fields, keyPath, step } = source;
  if (formatOf(source) !== "csv") return text;
  // A reader refuses a type for a column that the file lacks, such as a computed field.
  const next = step?.list.steps[step.index + 1]?.id ?? "";
  const row = (step ? inputs.stepInputs?.[next] : inputs.documents)?.[0]?.value;
  const converted = convertedValues(to);
  return Object.keys(isFields(row) ? row : {})
    .filter((name) => converted.includes(quoteName(name)))
    .filter((name) => !valueAt(fields, ["layout", "kinds", name]))
    .reduce(
      (edited, name) => setValue(edited, [...keyPath, "layout", "kinds", name], "text"),
      text,
    );
}
