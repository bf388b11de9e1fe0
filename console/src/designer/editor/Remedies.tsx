import type { Fields } from "@/process/document";
import { Button } from "@/ui";
import { proposalsIn } from "../forms/advice";
import { fieldLabel } from "../forms/labels";
import { settingsIn } from "../forms/sections";
import type { Problem } from "./problems";

interface Props {
  problem: Problem;
  /** The names of the settings in the form, and their values. */
  settings: readonly string[];
  value: Fields;
  /** Absent if the process cannot be edited. */
  onApply?: (fields: Fields) => void;
  onSeek: (name: string) => void;
}

/** Offer to apply the settings that a problem's advice spells out, and to go to the others. */
export function Remedies({ problem, settings, value, onApply, onSeek }: Props) {
  const { message, fix = "", type = "options" } = problem;
  const proposals = onApply ? proposalsIn(fix, type, settings) : [];
  const others = settingsIn(message, settings).filter((name) =>
    proposals.every((each) => each.name !== name),
  );
  const merged = (name: string, next: unknown) =>
    name === "accept_warnings" ? [value[name] ?? [], next].flat() : next;
  return (
    <>
      {proposals.map(({ name, value: next, label }) => (
        <Button key={label} small onClick={() => onApply?.({ [name]: merged(name, next) })}>
          {label}
        </Button>
      ))}
      {others.map((name) => (
        <Button key={name} small onClick={() => onSeek(name)}>
          Go to “{fieldLabel({ type, kind: "step" }, name)}”
        </Button>
      ))}
    </>
  );
}
