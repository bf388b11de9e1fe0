import { useState } from "react";
import { ApiError } from "@/api/client";
import { Checkbox, Notice } from "@/ui";

export interface Acceptance {
  accept_replay?: string;
}

interface Refusal {
  accept_replay: string;
  results: string[];
}

/** `send` a deployment. If the server's required replay refuses it, `notice` asks for acceptance. */
export function useAcceptance(scope = "", acknowledged?: string) {
  const [latest, setLatest] = useState<Refusal & { scope: string; isAccepted?: boolean }>();
  const refusal = latest?.scope === scope ? latest : undefined;
  async function send<T>(run: (acceptance: Acceptance) => Promise<T>): Promise<T> {
    try {
      return await run({
        accept_replay: refusal?.isAccepted ? refusal.accept_replay : acknowledged,
      });
    } catch (error) {
      if (!(error instanceof ApiError) || error.problem.code !== "replay_not_accepted") throw error;
      setLatest({ ...(error.problem as Refusal), scope });
      throw new Error("Nothing was changed. If the replay’s result is intended, accept it above.", {
        cause: error,
      });
    }
  }
  const notice = refusal && (
    <Notice
      tone={refusal.accept_replay.includes("-failing") ? "danger" : "warning"}
      title="This environment requires replay"
    >
      <p>{refusal.results.join("\n")}</p>
      <Checkbox
        label="Accept this result, and record that in the audit log"
        checked={Boolean(refusal.isAccepted)}
        onChange={(isAccepted) => setLatest({ ...refusal, isAccepted })}
      />
    </Notice>
  );
  return { send, notice, isBlocked: Boolean(refusal && !refusal.isAccepted) };
}
