import { CalendarDays, CircleDashed, Hash, Split, Table2 } from "lucide-react";
import type { LucideIcon } from "lucide-react";
import { useState } from "react";
import type { ReactNode } from "react";
import { Button } from "@/ui";
import { findReferences } from "../../expressions/paths";
import { isPath } from "../../expressions/tokens";
import { useSamples } from "../../samples/SampleProvider";
import type { SampleDocument } from "../../samples/SampleProvider";
import { findField } from "../../samples/shape";
import type { Target } from "../mapping";
import { DateForm, LookupForm, NumberForm } from "./conversionForms";
import { proposeDate } from "./dates";
import { proposeNumber } from "./numbers";
import { match, operand } from "./patterns";
import { examplesOf, firstFallback, readRecipe, writeRecipe } from "./recipe";
import type { Conversion, Recipe } from "./recipe";
import styles from "./recipes.module.css";
import { NEW_RULE, RulesForm } from "./RulesForm";
import { isLiteral, ValueInput } from "./ValueInput";
import type { Scope } from "./ValueInput";

interface Props {
  field: Target;
  scope: Scope;
  documents: readonly SampleDocument[];
  onChange: (expression: string) => void;
}

/** Split the expression of a list of values into the list and the expression for each item. */
function splitList({ expression, isList }: Target): [list: string | undefined, item: string] {
  if (!isList || !expression.trim()) return [undefined, expression];
  const [list, item] = match("§.(§)", expression) ?? [];
  return list && item && isPath(list) ? [list, item] : [expression, "$"];
}

function proposeTable(key: string | undefined, target: string, taken: ReadonlyMap<string, string>) {
  const stem =
    target
      .toLowerCase()
      .match(/[a-z0-9]+/g)
      ?.join("-") ?? "lookup";
  let name = stem;
  for (let number = 2; taken.has(name); number++) name = `${stem}-${number}`;
  return { name, columns: [key && key !== target ? key : "key", target || "value"] };
}

function Section({ title, children }: { title: string; children: ReactNode }) {
  return (
    <div className={styles.section} role="group" aria-label={title}>
      <h4>{title}</h4>
      {children}
    </div>
  );
}

/** Build a field's expression with forms: a format or a lookup, a default, and conditions. */
export function RecipeEditor({ field, scope, documents, onChange }: Props) {
  const { tables } = useSamples();
  const [list, item] = splitList(field);
  // Incomplete choices are not in the expression, so they are kept here.
  const [edited, setEdited] = useState<Recipe>();
  const recipe = edited && writeRecipe(edited) === item ? edited : readRecipe(item);
  const { value, conversion, fallback, rules } = recipe;
  const path = findReferences(list ?? value, scope.context)[0]?.path;
  const source = path && findField(scope.fields, path);
  const { texts: examples, hasEmpty } = examplesOf(source);

  function change(next: Recipe) {
    const written = writeRecipe(next);
    setEdited(next);
    if (written === item) return;
    onChange(!list ? written : written === "$" ? list : `${operand(list)}.(${written})`);
  }
  const setConversion = (next: Conversion) => change({ ...recipe, conversion: next });
  const needsValue = value.trim() ? undefined : "Connect a source field first.";
  function converter(label: string, icon: LucideIcon, proposal: Conversion) {
    const isOn = conversion?.kind === proposal.kind;
    const start = { conversion: proposal, fallback: fallback ?? firstFallback(proposal, hasEmpty) };
    return (
      <Button
        small
        icon={icon}
        aria-pressed={isOn}
        disabledReason={needsValue}
        onClick={() => change({ ...recipe, ...(isOn ? { conversion: undefined } : start) })}
      >
        {label}
      </Button>
    );
  }
  const isConstant = !rules.length && !field.isList && (!value.trim() || isLiteral(value));
  return (
    <>
      <div className={styles.choices} role="group" aria-label="Change the value">
        {converter("Date", CalendarDays, proposeDate(examples))}
        {converter("Number", Hash, proposeNumber(examples, source?.type === "string"))}
        {converter("Lookup", Table2, { kind: "lookup", table: "", column: "" })}
        <Button
          small
          icon={CircleDashed}
          aria-pressed={fallback !== undefined}
          disabledReason={needsValue}
          onClick={() =>
            change({ ...recipe, fallback: fallback === undefined ? "null" : undefined })
          }
        >
          Default
        </Button>
        <Button
          small
          icon={Split}
          aria-pressed={rules.length > 0}
          onClick={() => change({ ...recipe, rules: rules.length ? [] : [NEW_RULE] })}
        >
          Condition
        </Button>
      </div>
      {isConstant && (
        <ValueInput
          label="Fixed value"
          value={value}
          mayOmit
          onChange={(next) => change({ ...recipe, value: next })}
        />
      )}
      {rules.length > 0 && (
        <Section title="Condition">
          <RulesForm {...{ recipe, scope, documents }} onChange={change} />
        </Section>
      )}
      {conversion?.kind === "date" && (
        <Section title="Date format">
          <DateForm {...{ conversion, examples }} onChange={setConversion} />
        </Section>
      )}
      {conversion?.kind === "number" && (
        <Section title="Number format">
          <NumberForm {...{ conversion, examples }} onChange={setConversion} />
        </Section>
      )}
      {conversion?.kind === "lookup" && (
        <Section title="Lookup">
          <LookupForm
            {...{ conversion, value, scope }}
            proposal={proposeTable(path?.at(-1), field.name, tables)}
            onChange={setConversion}
          />
        </Section>
      )}
      {fallback !== undefined && (
        <Section title="Default">
          <ValueInput
            label="If missing or empty"
            value={fallback}
            scope={scope}
            mayOmit
            onChange={(next) => change({ ...recipe, fallback: next })}
          />
        </Section>
      )}
    </>
  );
}
