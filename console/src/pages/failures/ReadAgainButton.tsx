import { request } from "@/api/client";
import type { Schema } from "@/api/client";
import { useCan } from "@/app/session";
import { needs } from "@/pages/executions/execution";
import { ActionButton, Notice } from "@/ui";
import { ErrorText } from "./Advice";

interface Props {
  deadLetter: Schema<"DeadLetterHead">;
  small?: boolean;
  onDone?: () => void;
}

/** Have a trigger read the file that it has refused again. Other dead letters get no button. */
export function ReadAgainButton({ deadLetter, small, onDone }: Props) {
  const { id, environment, process, site, next_step: step } = deadLetter;
  const can = useCan();
  if (step?.kind !== "file") return null;
  async function readAgain(reason: string) {
    await request("post", "/triggers/{environment}/{name}/rewind", {
      path: { environment, name: process },
      body: { to: step!.name, reason },
      site,
    });
    await request("post", "/deadletters/{dead_letter}/discard", {
      path: { dead_letter: id },
      body: { reason: reason || "The file is read again.", show: false },
      site,
    });
    onDone?.();
  }
  const required = ["trigger.rewind", "deadletter.discard"].map((each) => needs(each, deadLetter));
  return (
    <ActionButton
      small={small}
      variant={small ? "default" : "primary"}
      label="Read again"
      title="Read this file again?"
      need={required.find((need) => !can(need))}
      run={readAgain}
      done="The trigger will read the file again."
      doneLink={() => ({
        label: "Show executions",
        href: `/executions?${new URLSearchParams({ environment, process })}`,
      })}
    >
      <Notice tone="warning" title="Fix this cause first">
        <ErrorText text={deadLetter.error} />
      </Notice>
      <p>
        The trigger moves the file from its folder for failed files back to the watched folder, and
        reads it with its current settings. Its records may replace those of files that have run
        since.
      </p>
      <p>This dead letter is discarded. If the file is refused again, it gets a new one.</p>
    </ActionButton>
  );
}
