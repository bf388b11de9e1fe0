import { RefusalAdvice } from "@/pages/failures/RefusalAdvice";
import { Button } from "@/ui";
import type { Control } from "@/ui/controlNames";
import { needs } from "../execution";
import { useCanRepair } from "./plans";
import type { RecoveryProps } from "./plans";

interface Props extends Pick<RecoveryProps, "execution" | "onSwitch"> {
  text: string;
  offered: readonly Control[];
}

/** Show why an execution cannot run again in this way, with a button to the way that can. */
export function RecoveryAdvice({ execution, onSwitch, ...refusal }: Props) {
  const { id, environment, process } = execution;
  const canRepair = useCanRepair(execution);
  const asNewWork = {
    offered: ["repeat", "overwrite"] as const,
    place: "run the input as new work",
    button: (
      <Button small need={needs("payload.read", execution)} onClick={() => onSwitch("edit")}>
        Retry with new effect keys
      </Button>
    ),
  };
  return (
    <RefusalAdvice
      {...refusal}
      failure={{ environment, process, execution: id }}
      instead={canRepair ? undefined : asNewWork}
    />
  );
}
