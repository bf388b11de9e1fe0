/** Make an application's declared webhook the trigger of a template. */

import type { Application } from "@/pages/connections/applications/profiles";
import { KEYED } from "@/designer/forms/listener/useProfileWebhook";
import { isFields } from "@/process/document";
import type { Fields } from "@/process/document";
import { newConnection, PLACEHOLDER } from "../../draft/connections";
import type { Connection } from "../../draft/connections";
import type { Starter } from "./ownData";
import { prefixOf } from "./templateFiles";

export interface Sender {
  application: Application;
  /** Such as `shopify.orders`. */
  webhook: string;
  title: string;
  summary: string;
  needsSecret: boolean;
}

export function sendersOf(applications: Application[]): Sender[] {
  return applications.flatMap((application) =>
    application.webhooks.map(({ name, title, summary, auth }) => ({
      ...{ application, summary, needsSecret: KEYED.includes(auth) },
      ...{ webhook: `${application.name}.${name}`, title: `${application.title}: ${title}` },
    })),
  );
}

/** Return the connection that holds the webhook's secret. */
export function senderConnection(process: string): Connection {
  const stub = newConnection(`${prefixOf(process)}-sender`, "data");
  const description = "The secret with which the sender authenticates its requests.";
  const settings = { ...stub.settings, connection: stub.name, description };
  return { ...stub, settings, address: { credential: PLACEHOLDER } };
}

/** The profile decides the response, so a rejected request fails instead. */
function withoutAnswer(testCase: Fields): Fields {
  const { answer, ...expect } = testCase.expect as Fields;
  const isRejected = isFields(answer) && Number(answer.status) >= 400;
  return { ...testCase, expect: { ...expect, ...(isRejected && { error: "data" }) } };
}

export function withSender(
  starter: Starter,
  process: string,
  { webhook, needsSecret }: Pick<Sender, "webhook" | "needsSecret">,
): Starter {
  return {
    ...starter,
    rewrite(own, connection) {
      const { trigger, steps, cases, ...rest } = starter.rewrite(own, connection);
      const secret = needsSecret && { connection: senderConnection(process).name };
      return {
        ...rest,
        trigger: { ...trigger, webhook, ...secret },
        steps: steps
          .filter(({ type }) => type !== "respond")
          .map((step) => ({ ...step, rejected: undefined })),
        cases: cases.map(withoutAnswer),
      };
    },
  };
}
