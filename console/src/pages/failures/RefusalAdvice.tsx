import type { ReactNode } from "react";
import { missingControls, whereToFind } from "@/ui/controlNames";
import type { Control } from "@/ui/controlNames";
import { Advice } from "./Advice";
import { RepairButton } from "./RepairButton";

interface Props {
  text: string;
  /** The controls of the dialog that shows the refusal. */
  offered: readonly Control[];
  failure: { environment: string; process: string; execution: string };
  /** The way to the other controls, if the execution has nothing to repair. */
  instead?: { offered: readonly Control[]; place: string; button: ReactNode };
}

/** Show why a dialog's action is refused, and lead to the controls that this dialog lacks. */
export function RefusalAdvice({ text, offered, failure, instead }: Props) {
  const { environment, process, execution } = failure;
  const missing = missingControls(text, offered).filter(
    (each) => !instead || instead.offered.includes(each),
  );
  const { place, button } = instead ?? {
    place: "open the repair plan of the whole execution",
    button: (
      <RepairButton small label="Open repair plan" filter={{ environment, process, execution }} />
    ),
  };
  return (
    <>
      <Advice text={text} execution={execution} /> {whereToFind(missing, place)}{" "}
      {missing.some((each) => each !== "from") && button}
    </>
  );
}
