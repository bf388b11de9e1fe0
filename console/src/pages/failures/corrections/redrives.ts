/** Plan and run the redrive of one corrected row. */

import { request } from "@/api/client";
import { PARKED, sentence, UNFINISHED } from "@/pages/executions/execution";
import type { Consent } from "../Consents";

const POLL_MS = 200;
const POLLS_MAX = 150;

export interface Outcome {
  state: "planned" | "refused" | "running" | "completed" | "failed";
  text: string;
  execution?: string;
}

type Correction = Consent & { document: unknown; reason: string };

function send(id: string, correction: Correction, plan: boolean) {
  const body = { ...correction, plan, show: false };
  return request("post", "/deadletters/{dead_letter}/redrive", { path: { dead_letter: id }, body });
}

export async function planRedrive(id: string, correction: Correction): Promise<Outcome> {
  const { plan } = await send(id, correction, true);
  if (plan?.refused) return { state: "refused", text: plan.refused };
  const step = plan?.begins_at === "/" ? "the first step" : `step ${plan?.begins_at}`;
  const warning = plan?.warning ? `. ${sentence(plan.warning)}` : "";
  return { state: "planned", text: `Continues at ${step}${warning}` };
}

/** Redrive a row and wait for its end, so that the next row cannot overtake it. */
export async function redrive(id: string, correction: Correction): Promise<Outcome> {
  const execution = (await send(id, correction, false)).redriven_as ?? "";
  for (let poll = 0; poll < POLLS_MAX; poll++) {
    const view = await request("get", "/executions/{execution}", {
      path: { execution },
      query: { fresh: true },
    });
    if (PARKED.includes(view.state)) break;
    if (!UNFINISHED.includes(view.state)) {
      return view.state === "COMPLETED" && !view.caught_errors && !view.dead_letters
        ? { state: "completed", text: "Completed", execution }
        : { state: "failed", text: "Failed again", execution };
    }
    await new Promise((resolve) => setTimeout(resolve, POLL_MS));
  }
  return { state: "running", text: "Not finished, so later rows were not started", execution };
}
