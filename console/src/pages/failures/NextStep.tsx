import { FileWarning, KeyRound, Pencil, Plug, ShieldCheck, Table2 } from "lucide-react";
import type { Schema } from "@/api/client";
import { isWithheld, NOT_SHARED, SITE } from "@/api/site";
import { useCan } from "@/app/session";
import { Prose } from "@/designer/forms/Hint";
import { CredentialDialog } from "@/pages/credentials/CredentialDialog";
import { Guarded } from "@/pages/executions/cells";
import { LinkButton } from "@/ui";
import { withControlNames } from "@/ui/controlNames";
import { DialogButton } from "@/ui/DialogButton";
import styles from "./failures.module.css";
import { placeOf } from "./planWording";

interface Props {
  step: Schema<"NextStep">;
  failure: { environment: string; process: string; error_code?: string | null; site?: string };
  /** Whether it is shown in a table row. */
  isCompact?: boolean;
}

const TARGETS = {
  credential: { icon: KeyRound, label: "Open credentials", permission: "credential.list" },
  connection: { icon: Plug, label: "Open connection", permission: "connection.read" },
  table: { icon: Table2, label: "Open table", permission: "version.read" },
  key_table: { icon: Table2, label: "Open table", permission: "table.list" },
  value: { icon: FileWarning, label: "Open step in designer", permission: "draft.create" },
  step: { icon: Pencil, label: "Open step in designer", permission: "draft.create" },
  file: { icon: Pencil, label: "Open trigger in designer", permission: "draft.create" },
  environment: { icon: ShieldCheck, label: "Open environment", permission: "environment.read" },
};

/** Say what to do about a failure, and lead to the place where it is done. */
export function NextStep(props: Props) {
  const { step, isCompact } = props;
  const text = <Prose text={withControlNames(step.text)} />;
  const place = placeOf(step);
  if (isCompact) {
    return (
      <div className={styles.compactNextStep}>
        <Action {...props} />
        <small title={withControlNames(step.text)}>{text}</small>
      </div>
    );
  }
  return (
    <div className={styles.nextStep} role="group" aria-label="Next step">
      <div>
        <p>
          <strong>Next step:</strong> {text}
        </p>
        {step.record && !isWithheld(step.record) && (
          <p>
            Record: <Guarded text={step.record} />
          </p>
        )}
        {place && !place.includes(NOT_SHARED) && (
          <small>
            Where: <Guarded text={place} />
          </small>
        )}
      </div>
      <Action {...props} />
    </div>
  );
}

function Action({ step: { kind, name, link }, failure }: Props) {
  const { environment, process } = failure;
  const can = useCan();
  const { icon, label, permission } = TARGETS[kind];
  if (SITE) return null; // A hub shows none of these pages for a site.
  // A site may use a value of its own, which only the credentials page shows.
  if (
    kind === "credential" &&
    name &&
    !failure.site &&
    can({ permission: "credential.set", environment })
  ) {
    const replaces = failure.error_code !== "credential_unavailable";
    return (
      <DialogButton
        small
        icon={icon}
        dialog={(onClose) => (
          <CredentialDialog credential={name} {...{ environment, replaces, onClose }} />
        )}
      >
        {replaces ? "Replace" : "Set"} credential
      </DialogButton>
    );
  }
  const isStep = permission === "draft.create";
  if (!can({ permission, environment, process: isStep || kind === "table" ? process : undefined }))
    return null;
  return (
    <LinkButton small icon={icon} href={link}>
      {isStep && !name ? "Open designer" : label}
    </LinkButton>
  );
}
