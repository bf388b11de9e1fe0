import { isRecord } from "../samples/shape";
import type { ControlProps } from "./context";
import { ChoiceControl, TextControl } from "./scalars";

const CHOICES = {
  into: "Put it into a field of the document",
  replace: "Replace the document with it",
  keep: "Discard it and keep the document",
  property: "Put it into a property",
};
const DISCARDS = "Default (keep the document, and add any returned columns)";
const NAMED = ["into", "property"];
const FIRST_NAME = "result";

/** Choose where a step's result goes, and name the field or property that receives it. */
export function OutputControl(props: ControlProps) {
  const { value, onChange } = props;
  const [choice, name] = isRecord(value) ? Object.entries(value)[0]! : [value];
  const choose = (next: unknown) =>
    onChange([], NAMED.includes(String(next)) ? { [String(next)]: name || FIRST_NAME } : next);
  return (
    <>
      <ChoiceControl
        {...props}
        schema={{
          choiceLabels: { ...CHOICES, "": props.schema.default ? DISCARDS : "Default" },
        }}
        choices={Object.keys(CHOICES)}
        value={choice}
        onChange={(_, next) => choose(next)}
      />
      {isRecord(value) && (
        <TextControl
          {...props}
          label={choice === "into" ? "Result field" : "Result property"}
          schema={{ type: "string" }}
          value={name}
          onChange={(_, next) => onChange([String(choice)], next ?? "")}
        />
      )}
    </>
  );
}
