import { listenerOrigin } from "@/api/listeners";
import { useRead } from "@/api/queries";
import { SITE } from "@/api/site";
import { Dialog, ErrorNotice, Notice } from "@/ui";
import { DialogButton } from "@/ui/DialogButton";
import { TRIGGER_STATES } from "../triggers";
import type { Trigger } from "../triggers";
import { CopyButton } from "./Copyable";
import { OpenApiButton } from "./OpenApiButton";
import { deployedWebhook, urlOf } from "./webhook";
import styles from "./webhook.module.css";
import { WebhookPanel } from "./WebhookPanel";

/** A site's listeners have the site's address, which the hub does not know. */
function isServedHere({ listener, state }: Trigger): boolean {
  return Boolean(listener) && !SITE && state !== "at_sites";
}

function TriggerWebhook({ trigger, body }: { trigger: Trigger; body?: unknown }) {
  const { environment, process, listener, listener_auth: auth, state } = trigger;
  return (
    <WebhookPanel {...{ environment, process, body }} webhook={deployedWebhook(listener, auth)}>
      {["off", "paused", "held"].includes(state) && (
        <Notice tone="warning">
          The trigger is {TRIGGER_STATES[state]?.label.toLowerCase()}, so this URL refuses requests.
        </Notice>
      )}
      {state !== "off" && <OpenApiButton environment={environment} />}
    </WebhookPanel>
  );
}

/** Show how to call a deployed process, or nothing if its trigger is not a webhook. */
export function DeployedWebhook(props: { environment: string; process: string; body?: unknown }) {
  const { environment, process, body } = props;
  // The list, unlike the process's own trigger, also exists for a process without a trigger.
  const query = useRead("/triggers", { query: { environment, process } });
  const trigger = query.data?.items.find((each) => each.process === process);
  if (!trigger) return <ErrorNotice error={query.error} retry={query.refetch} />;
  return isServedHere(trigger) && <TriggerWebhook {...{ trigger, body }} />;
}

/** Show a listener's URL in a table, with a button that explains how to call it. */
export function ListenerAddress({ trigger }: { trigger: Trigger }) {
  if (!isServedHere(trigger)) return <code>{trigger.listener}</code>;
  const webhook = deployedWebhook(trigger.listener);
  const url = urlOf(webhook, listenerOrigin());
  return (
    <div className={styles.address}>
      <code>
        {webhook.method} {url}
      </code>
      <CopyButton what="URL" text={url} />
      <DialogButton
        small
        dialog={(onClose) => (
          <Dialog title={`Call ${trigger.process} in ${trigger.environment}`} onClose={onClose}>
            <TriggerWebhook trigger={trigger} />
          </Dialog>
        )}
      >
        How to call
      </DialogButton>
    </div>
  );
}
