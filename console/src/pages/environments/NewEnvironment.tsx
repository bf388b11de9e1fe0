/** Create an environment, with the switches that suit its purpose. */

import { Plus } from "lucide-react";
import { useState } from "react";
import { ApiError, request } from "@/api/client";
import type { Schema } from "@/api/client";
import { queryClient, useAction } from "@/api/queries";
import { Button, CancelButton, Dialog, ErrorNotice, TextField, toast } from "@/ui";
import type { ButtonProps } from "@/ui/Button";
import { DialogButton } from "@/ui/DialogButton";
import styles from "./switches.module.css";

type Kind = Schema<"NewEnvironmentBody">["kind"];

const KINDS = [
  {
    kind: "development",
    label: "Development",
    meaning: "Executions record their documents, and drafts may write after a confirmation.",
  },
  {
    kind: "production",
    label: "Production",
    meaning:
      "Documents are not recorded, drafts never write, and a designer’s changes need approval.",
  },
] as const;

function create(environment: string, kind: Kind) {
  return request("post", "/environments", { body: { environment, kind, reason: "" } });
}

/** Create a development environment, unless one with this name exists. */
export async function ensureEnvironment(environment: string): Promise<void> {
  try {
    await create(environment, "development");
  } catch (error) {
    if (error instanceof ApiError && error.problem.code === "already_exists") return;
    throw error;
  }
  void queryClient.invalidateQueries();
}

interface Props {
  onCreated?: (environment: string) => void;
}

export function NewEnvironmentButton({ onCreated, ...button }: Props & ButtonProps) {
  return (
    <DialogButton
      icon={Plus}
      need={{ permission: "process.apply", anywhere: true }}
      {...button}
      dialog={(onClose) => <NewEnvironmentDialog {...{ onCreated, onClose }} />}
    >
      New environment
    </DialogButton>
  );
}

function NewEnvironmentDialog({ onCreated, onClose }: Props & { onClose: () => void }) {
  const [name, setName] = useState("");
  const [chosen, choose] = useState<Kind>();
  // A name such as `prod` must not get the permissive switches by default.
  const kind = chosen ?? (/(^|[-_.])(pro?d|live)/i.test(name) ? "production" : "development");
  const action = useAction(async () => {
    await create(name, kind);
    toast(`The environment ${name} is created.`);
    onClose();
    onCreated?.(name);
  });
  return (
    <Dialog title="New environment" onClose={onClose}>
      <form
        className="stack"
        onSubmit={(event) => {
          event.preventDefault();
          event.stopPropagation();
          action.mutate();
        }}
      >
        <TextField
          label="Name"
          placeholder="dev"
          hint="An environment has its own addresses and credentials."
          required
          autoFocus
          value={name}
          onChange={(value) => setName(value.trim())}
        />
        <fieldset className={styles.kinds}>
          <legend>Purpose</legend>
          {KINDS.map((each) => (
            <label key={each.kind}>
              <input
                type="radio"
                name="kind"
                checked={kind === each.kind}
                onChange={() => choose(each.kind)}
              />
              <strong>{each.label}</strong>
              <small>{each.meaning}</small>
            </label>
          ))}
          <small>You can change all of this later, on the environment’s page.</small>
        </fieldset>
        <ErrorNotice error={action.error} />
        <div className="row end">
          <CancelButton />
          <Button type="submit" variant="primary" busy={action.isPending}>
            Create environment
          </Button>
        </div>
      </form>
    </Dialog>
  );
}
