import { request } from "@/api/client";
import { needs, PARKED } from "@/pages/executions/execution";
import type { Execution } from "@/pages/executions/execution";
import { ActionButton } from "@/ui";

const RELEASE_RISKS: Partial<Record<Execution["state"], string>> = {
  QUARANTINED: "Its crash count is reset. If the cause remains, it will crash workers again.",
  HELD: "It no longer waits for its lost node, and may continue on any other.",
  COMPENSATION_FAILED: "The undo that failed runs again, so fix its cause first.",
};

/** Release or fail an execution that waits for an operator. */
export function ParkedActions({ execution, small }: { execution: Execution; small?: boolean }) {
  if (!PARKED.includes(execution.state)) return null;
  const path = { execution: execution.id };
  return (
    <>
      {execution.state !== "IN_DOUBT" && (
        <ActionButton
          small={small}
          variant="primary"
          label="Release"
          title="Release this execution?"
          need={needs("execution.release", execution)}
          run={(reason) =>
            request("post", "/executions/{execution}/release", { path, body: { reason } })
          }
          done="The execution was released."
        >
          <p>The execution resumes where it stopped. {RELEASE_RISKS[execution.state]}</p>
        </ActionButton>
      )}
      <ActionButton
        small={small}
        label="Mark as failed"
        title="Mark this execution as failed?"
        isDestructive
        need={needs("execution.fail", execution)}
        run={(reason) =>
          request("post", "/executions/{execution}/fail", { path, body: { reason } })
        }
        done="The execution was marked as failed."
      >
        <p>
          The execution ends as failed. Effects that already happened remain, and in-doubt effects
          stay unresolved.
        </p>
      </ActionButton>
    </>
  );
}
