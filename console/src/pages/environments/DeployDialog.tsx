import { useState } from "react";
import type { ReactNode } from "react";
import { useLocation } from "wouter";
import { ApiError } from "@/api/client";
import { ActionDialog, Field, Notice, toast } from "@/ui";

type Files = Record<string, { base64: string }>;

interface Props<Result> {
  title: string;
  label: string;
  done: string | ((result: Result) => string);
  /** The conditions of the target environment's promotion rule. */
  rule: readonly string[];
  /** Whether the change may skip the rule, as a rollback to an approved version does. */
  maySkipRule?: boolean;
  isBlocked?: boolean;
  clearsErrorOnEdit?: boolean;
  run: (reason: string, tests: Files) => Promise<Result>;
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
export function DeployDialog<Result extends { warnings: string[] }>(props: Props<Result>) {
  const { rule, maySkipRule, run, done, children, ...dialog } = props;
  const [, navigate] = useLocation();
  const [tests, setTests] = useState<File[]>([]);
  const needsApproval = rule.includes("approval") && !maySkipRule;
  const deploy = async (reason: string) => {
    try {
      const result = await run(reason, await encodeTests(tests));
      const { warnings } = result;
      if (warnings.length) toast(`Warning: ${warnings.join("; ")}`, "danger");
      return typeof done === "string" ? done : done(result);
    } catch (error) {
      navigate(approvalHref(error));
      return "Approval requested. Nothing is deployed until another user approves.";
    }
  };
  return (
    <ActionDialog
      {...dialog}
      size="wide"
      confirm={needsApproval ? "Request approval" : undefined}
      run={deploy}
      done={(message) => message}
    >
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
      {needsApproval && (
        <Notice>This environment requires approval. Another user reviews the change first.</Notice>
      )}
    </ActionDialog>
  );
}
