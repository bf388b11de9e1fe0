import { Pin, StepForward } from "lucide-react";
import { useState } from "react";
import { valueAt } from "@/process/document";
import type { Step } from "@/process/model";
import { IconButton } from "@/ui";
import { PinDialog } from "./dialogs";
import { pinName } from "./outcome";
import type { Runner } from "./useRunner";

/** Return whether a step gets its result from outside the execution. */
export function takesResponse({ type, data }: Step): boolean {
  return "connection" in data || ["approval", "dispatch", "collect"].includes(type);
}

export function StepActions({ step, runner }: { step: Step; runner: Runner }) {
  const [isPinning, setPinning] = useState(false);
  const name = pinName(runner.model, step.path);
  const isPinned = valueAt(runner.data.answers, [name]) !== undefined;
  return (
    <>
      {takesResponse(step) && (
        <IconButton
          small
          icon={Pin}
          label={isPinned ? "Edit the pinned response" : "Pin a response"}
          onClick={() => setPinning(true)}
        />
      )}
      <IconButton
        small
        icon={StepForward}
        label="Run up to this step"
        need={runner.need}
        busy={runner.start.isPending}
        onClick={() => runner.start.mutate({ until: step.path })}
      />
      {isPinning && <PinDialog {...{ runner, name }} onClose={() => setPinning(false)} />}
    </>
  );
}
