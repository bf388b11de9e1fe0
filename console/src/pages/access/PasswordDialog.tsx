import { useState } from "react";
import { request } from "@/api/client";
import type { Schema } from "@/api/client";
import { leaveAfterSaving } from "@/app/LeaveGuard";
import { useCaller } from "@/app/session";
import { ActionDialog, TextField, toast } from "@/ui";

export const NEW_PASSWORD = {
  type: "password",
  autoComplete: "new-password",
  required: true,
  minLength: 8,
  hint: "Use 12 or more characters, such as several unrelated words.",
};

/** Report the weaknesses of a password that was accepted. */
export function showWarnings({ warnings }: Schema<"UserShape">): void {
  for (const warning of warnings ?? []) toast(`Accepted, but ${warning}.`, "danger");
}

export function PasswordDialog({ user, onClose }: { user: string; onClose: () => void }) {
  const isOwn = useCaller().subject === `user:${user}`;
  const [current, setCurrent] = useState("");
  const [password, setPassword] = useState("");
  const [repeated, setRepeated] = useState("");
  const change = async (reason: string) => {
    if (password !== repeated) throw new Error("The new passwords differ. Type them again.");
    const body = { password, current_password: current };
    const changed = await request("put", "/users/{user}/password", {
      path: { user },
      body,
      reason,
    });
    showWarnings(changed);
    // A reload would hide the warning. The sign-in page appears either way.
    if (isOwn && !changed.warnings?.length) leaveAfterSaving("/");
  };
  return (
    <ActionDialog
      title={isOwn ? "Change my password" : `Change the password of ${user}`}
      label="Change password"
      done="The password is changed."
      run={change}
      onClose={onClose}
    >
      <p>This signs {isOwn ? "you" : user} out everywhere. API tokens keep working.</p>
      {isOwn && (
        <TextField
          label="Current password"
          type="password"
          autoComplete="current-password"
          required
          value={current}
          onChange={setCurrent}
        />
      )}
      <TextField {...NEW_PASSWORD} label="New password" value={password} onChange={setPassword} />
      <TextField
        {...NEW_PASSWORD}
        hint=""
        label="Repeat the new password"
        value={repeated}
        onChange={setRepeated}
      />
    </ActionDialog>
  );
}
