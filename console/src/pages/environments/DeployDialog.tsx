import { useState } from "react";
import type { ReactNode } from "react";
import { useLocation } from "wouter";
import { ApiError } from "@/api/client";
import type { Acceptance } from "@/pages/design/replay/useAcceptance";
import { useReplay } from "@/pages/design/replay/useReplay";
import type { ReplayedChange } from "@/pages/design/replay/useReplay";
import { ActionDialog, Field, Notice } from "@/ui";
import { describeGrants, toastWarnings } from "./grants";
import type { Deployed } from "./grants";
import { ReachedSites } from "./ReachedSites";

type Files = Record<string, { base64: string }>;

interface Props<Result> {
  title: string;
  /** The environment whose sites to name, unless the dialog lists them itself. */
  environment?: string;
  label: string;
  done: string | ((result: Result) => string);
  /** The conditions of the target environment's promotion rule. */
  rule: readonly string[];
  /** Whether the change may skip the rule, as a rollback to an approved version does. */
  maySkipRule?: boolean;
  isBlocked?: boolean;
  clearsErrorOnEdit?: boolean;
  run: (reason: string, tests: Files, acceptance: Acceptance) => Promise<Result>;
  /** The change to replay on past inputs while the dialog is open. */
  change?: ReplayedChange;
  onClose: () => void;
  children: ReactNode;
}

async function encodeTests(files: readonly File[]): Promise<Files> {
  const entries = files.map(async (file) => {
    const path = file.webkitRelativePath.replace(/^[^/]*/, "tests");
    const bytes = new Uint8Array(await file.arrayBuffer());
    const base64 = btoa(Array.from(bytes, (byte) => String.fromCharCode(byte)).join(""));
    return [path, { base64 }] as const;
  });
  return Object.fromEntries(await Promise.all(entries));
}

/** Return the page of the promotion request that an error reports. Throws any other error. */
export function approvalHref(error: unknown): string {
  if (!(error instanceof ApiError) || error.problem.code !== "approval_required") throw error;
  return `/environments/changes/${(error.problem as { promotion: string }).promotion}`;
}

/** Confirm a deployment. If it needs approval, open the promotion request that it created. */
export function DeployDialog<Result extends Deployed>(props: Props<Result>) {
  const { environment, rule, maySkipRule, run, done, change, children, ...dialog } = props;
  const [, navigate] = useLocation();
  const [tests, setTests] = useState<File[]>([]);
  const replay = useReplay(change);
  const needsApproval = rule.includes("approval") && !maySkipRule;
  const deploy = async (reason: string) => {
    try {
      const files = await encodeTests(tests);
      const result = await replay.send((acceptance) => run(reason, files, acceptance));
      toastWarnings(result);
      return (typeof done === "string" ? done : done(result)) + describeGrants(result);
    } catch (error) {
      navigate(approvalHref(error));
      return "Approval requested. Nothing is deployed until another user approves.";
    }
  };
  return (
    <ActionDialog
      {...dialog}
      size="wide"
      isBlocked={dialog.isBlocked || replay.isBlocked}
      confirm={needsApproval ? "Request approval" : undefined}
      run={deploy}
      done={(message) => message}
    >
      {environment && <ReachedSites environment={environment} />}
      {replay.results}
      {children}
      {rule.includes("tests") && (
        <Field
          label="Test cases"
          hint="This environment requires passing tests. Choose your repository's tests folder."
        >
          {(attributes) => (
            <input
              {...attributes}
              type="file"
              ref={(input) => input?.setAttribute("webkitdirectory", "")}
              required={!maySkipRule}
              onChange={(event) => setTests([...(event.target.files ?? [])])}
            />
          )}
        </Field>
      )}
      {needsApproval && <Notice>This change needs approval. Another user reviews it first.</Notice>}
      {replay.consent}
    </ActionDialog>
  );
}
