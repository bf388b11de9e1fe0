/** Add, label and remove sites. */

import { Copy, KeyRound, Plus, Tag, Trash2 } from "lucide-react";
import { useState } from "react";
import { useLocation } from "wouter";
import { request } from "@/api/client";
import type { Schema } from "@/api/client";
import { queryClient } from "@/api/queries";
import {
  ActionButton,
  ActionDialog,
  Button,
  Dialog,
  Notice,
  Select,
  TextField,
  Time,
  toast,
} from "@/ui";
import { DialogButton } from "@/ui/DialogButton";
import { formatList } from "@/ui/format";
import { useReview } from "@/ui/useReview";
import { AddSiteDialog } from "./AddSiteDialog";
import type { Issued } from "./AddSiteDialog";
import { LabelsField } from "./LabelsField";
import { isEmpty, useFleetPlan } from "./moves/FleetPlan";
import { connectCommand, labelPairs, parseLabels } from "./sites";
import type { Site } from "./sites";
import styles from "./sites.module.css";

const POLICIES: Record<NonNullable<Schema<"PolicyBody">["policy"]>, string> = {
  monitor: "deploy, and see metadata",
  standard: "also retry, cancel, pause and repair",
  operate: "also run now, and operate triggers and queues",
  develop: "also test connections and steps, without values",
  full: "also see and erase all data, administer and upgrade",
};

const ADD = { permission: "site.add" };

export function AddSiteButton({ environment }: { environment?: string }) {
  const [issued, setIssued] = useState<Issued>();
  return (
    <>
      <DialogButton
        variant="primary"
        icon={Plus}
        need={ADD}
        dialog={(onClose) => <AddSiteDialog onIssued={setIssued} {...{ environment, onClose }} />}
      >
        Add site
      </DialogButton>
      {issued && <CommandDialog issued={issued} onClose={() => setIssued(undefined)} />}
    </>
  );
}

export function NewTokenButton({ site: { name } }: { site: Site }) {
  const [issued, setIssued] = useState<Issued>();
  return (
    <>
      <ActionButton
        icon={KeyRound}
        need={ADD}
        label="New token"
        confirm="Issue token"
        title={`Issue a new token for ${name}?`}
        run={(reason) =>
          request("post", "/sites", { body: { name, renew: true }, reason }).then(setIssued)
        }
        done="The token was issued."
      >
        <p>
          Use this if the token was lost or expired, or to enrol a restored or rebuilt site. An
          earlier token stops working. The site keeps its labels and environments.
        </p>
      </ActionButton>
      {issued && <CommandDialog issued={issued} onClose={() => setIssued(undefined)} />}
    </>
  );
}

function CommandDialog({ issued, onClose }: { issued: Issued; onClose: () => void }) {
  const [policy, setPolicy] = useState("");
  const [hosts, setHosts] = useState("");
  const command = connectCommand({ ...issued, policy, hosts });
  const copy = () =>
    navigator.clipboard.writeText(command).then(
      () => toast("The command was copied."),
      () => toast("The browser did not allow copying. Select the command instead.", "danger"),
    );
  return (
    <Dialog title={`Connect ${issued.site}`} isPersistent onClose={onClose}>
      <p>
        Run this with the site's own CLI context. The site needs outbound access to{" "}
        <code>{formatList(issued.addresses)}</code>, and no inbound port.
      </p>
      <Select
        label="Policy"
        hint="Each policy adds to the one before it. Only the site can change its policy later."
        value={policy}
        onChange={setPolicy}
        options={[
          { value: "", label: "Keep the site's policy (standard for a new site)" },
          ...Object.entries(POLICIES).map(([value, text]) => ({
            value,
            label: `${value}: ${text}`,
          })),
        ]}
      />
      {issued.environment && (
        <TextField
          label="Allowed hosts"
          placeholder="erp.example.com, 10.1.0.0/16"
          hint={`The command then restricts ${issued.environment} at the site to these hosts, and allows it no files or node secrets.`}
          value={hosts}
          onChange={setHosts}
        />
      )}
      <pre className={`code ${styles.command}`} role="group" aria-label="Command" tabIndex={0}>
        {command}
      </pre>
      {!hosts.trim() && (
        <p>
          Without an allow list, each new host or file waits for an administrator's approval at the
          site.
        </p>
      )}
      <Notice tone="warning">
        The command is not shown again. It works once, until{" "}
        <Time ms={issued.expires_at_ms} exact />.
      </Notice>
      <div className="row end">
        <Button onClick={onClose}>Done</Button>
        <Button variant="primary" icon={Copy} onClick={copy}>
          Copy command
        </Button>
      </div>
    </Dialog>
  );
}

export function LabelsButton({ site }: { site: Site }) {
  return (
    <DialogButton
      icon={Tag}
      need={{ permission: "site.label" }}
      dialog={(onClose) => <LabelsDialog site={site} onClose={onClose} />}
    >
      Edit labels
    </DialogButton>
  );
}

function LabelsDialog({ site, onClose }: { site: Site; onClose: () => void }) {
  const [original] = useState(site.labels);
  const [text, setText] = useState(labelPairs(original).join(", "));
  function change() {
    const labels = parseLabels(text);
    const remove = Object.keys(original).filter((key) => !Object.hasOwn(labels, key));
    return { path: { name: site.name }, body: { labels, remove } };
  }
  const review = useReview(text, () => request("post", "/sites/{name}/plan", change()), {
    label: "Save",
    isWorthShowing: (plan) => !isEmpty(plan),
  });
  const moves = useFleetPlan(review.plan);
  return (
    <ActionDialog
      label="Save"
      title={`Labels of ${site.name}`}
      size={review.plan && "wide"}
      first={review.first}
      confirm="Save and move the work"
      isBlocked={moves.isBlocked}
      run={(reason) => request("post", "/sites/{name}/labels", { ...change(), reason })}
      done="The labels are saved."
      onClose={onClose}
    >
      <LabelsField value={text} onChange={setText} />
      {moves.view}
    </ActionDialog>
  );
}

export function RemoveButton({ site: { name } }: { site: Site }) {
  const [, navigate] = useLocation();
  async function remove(reason: string) {
    await request("delete", "/sites/{name}", { path: { name }, reason });
    // The refresh that follows every change would otherwise ask for the removed site.
    queryClient.removeQueries({ queryKey: ["/sites/{name}"] });
    navigate("/sites");
  }
  return (
    <ActionButton
      icon={Trash2}
      isDestructive
      need={{ permission: "site.remove" }}
      label="Remove"
      title={`Remove the site ${name}?`}
      run={remove}
      done={`Removed ${name}.`}
    >
      <p>
        The link closes at once, and the site's certificate is revoked. Its processes keep running
        and its data stays there, but this hub can no longer see it or deploy to it. The
        attachments, credentials and grants that name it are deleted.
      </p>
    </ActionButton>
  );
}
