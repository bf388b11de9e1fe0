import type { Fields } from "@/process/document";
import { useSamples } from "../../samples/SampleProvider";
import { useImported } from "../components";

/** The methods of authentication that need a connection with a secret. */
export const KEYED = ["hmac", "shared_token", "basic"];

/** Return the webhooks of the draft's profiles. Each `name` is as a listener writes it. */
export function useProfileWebhooks() {
  const { environment, files } = useSamples();
  return (useImported(environment, files)?.applications ?? []).flatMap((application) =>
    application.webhooks.map((webhook) => ({
      ...webhook,
      name: `${application.name}.${webhook.name}`,
      application: application.title,
      manual: application.manual,
    })),
  );
}

/** Return the profile's webhook that a trigger names. */
export function useProfileWebhook(trigger: Fields) {
  return useProfileWebhooks().find(({ name }) => name === trigger.webhook);
}
