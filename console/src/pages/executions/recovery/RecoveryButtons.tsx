import { Ellipsis, Pencil, RotateCw, StepForward } from "lucide-react";
import { lazy, Suspense, useState } from "react";
import { useCan, useShares } from "@/app/session";
import { RepairButton } from "@/pages/failures/RepairButton";
import { Button } from "@/ui";
import { needs } from "../execution";
import type { Execution } from "../execution";
import { useCanRepair } from "./plans";
import type { Recovery } from "./plans";
import { ResumeDialog } from "./ResumeDialog";
import { RetryDialog } from "./RetryDialog";

const DIALOGS = {
  retry: RetryDialog,
  resume: ResumeDialog,
  edit: lazy(() => import("./EditInputDialog")),
};
const EMPTY_INPUT_BYTES = "[]".length;

function whyNoRetry(execution: Execution): string | undefined {
  if (execution.part_of) return "Retry the parent execution, which retries all its children.";
  if (execution.durability === "volatile") return "A volatile execution's input is not stored.";
}

/** The ways to run a finished execution's input again. Repair chooses among the others. */
export function RecoveryButtons({ execution }: { execution: Execution }) {
  const can = useCan();
  const sharesPayloads = useShares()("payloads");
  const [dialog, setDialog] = useState<Recovery>();
  const submit = needs("execution.submit", execution);
  const shared = { need: submit, disabledReason: whyNoRetry(execution) };
  const { id, environment, process } = execution;
  const isOpenFailure = execution.state === "FAILED" && !execution.repaired;
  const Dialog = dialog && DIALOGS[dialog];
  const isRepairable = useCanRepair(execution);
  const [isExpanded, setExpanded] = useState(false);
  const manualWays = (
    <>
      {sharesPayloads && execution.input_size_bytes > EMPTY_INPUT_BYTES && (
        <Button
          {...shared}
          icon={Pencil}
          need={can(submit) ? needs("payload.read", execution) : submit}
          onClick={() => setDialog("edit")}
        >
          Edit input and retry
        </Button>
      )}
      <Button {...shared} icon={RotateCw} onClick={() => setDialog("retry")}>
        Retry
      </Button>
      {isOpenFailure && (
        <Button {...shared} icon={StepForward} onClick={() => setDialog("resume")}>
          Resume from failed step
        </Button>
      )}
    </>
  );
  return (
    <>
      {isRepairable && (
        <Button
          variant="quiet"
          icon={Ellipsis}
          aria-expanded={isExpanded}
          onClick={() => setExpanded(!isExpanded)}
        >
          Other ways
        </Button>
      )}
      {(isExpanded || !isRepairable) && manualWays}
      {isRepairable && <RepairButton filter={{ environment, process, execution: id }} />}
      {Dialog && (
        <Suspense>
          <Dialog execution={execution} onSwitch={setDialog} onClose={() => setDialog(undefined)} />
        </Suspense>
      )}
    </>
  );
}
