import { ShieldCheck } from "lucide-react";
import { useState } from "react";
import { request } from "@/api/client";
import { useAll } from "@/api/paging";
import { CodeField, PasswordForm } from "@/app/PasswordForm";
import { useCaller } from "@/app/session";
import { ActionButton, ActionDialog, Dialog, EmptyState, Time } from "@/ui";
import { DialogButton } from "@/ui/DialogButton";
import { ListCard } from "./ListCard";

export function SecondFactors() {
  const { subject } = useCaller();
  return (
    <ListCard
      label="Second factors"
      description="These users sign in with a password and a code from an authenticator app."
      query={useAll("/totp")}
      rowKey={(row) => `${row.provider}:${row.user}`}
      columns={[
        { header: "User", cell: (row) => <strong>{row.user}</strong> },
        { header: "Account", cell: (row) => (row.provider === "local" ? "Local" : "Directory") },
        { header: "Set up", cell: (row) => <Time ms={row.enrolled_at_ms} /> },
        { header: "Recovery codes left", cell: (row) => row.recovery_codes_left },
        {
          header: "Actions",
          kind: "actions",
          cell: ({ user }) =>
            subject === `user:${user}` ? (
              <TurnOffButton />
            ) : (
              <ActionButton
                small
                isDestructive
                need={{ permission: "user.update" }}
                label="Reset"
                title={`Reset the second factor of ${user}?`}
                done={`Reset the second factor of ${user}.`}
                run={(reason) => request("delete", "/totp/{user}", { path: { user }, reason })}
              >
                <p>
                  This ends the user's sessions. Anyone who knows the password can then sign in, so
                  confirm who is asking for the reset.
                </p>
              </ActionButton>
            ),
        },
      ]}
      empty={
        <EmptyState icon={ShieldCheck} title="No second factor is set up">
          Users who sign in with a password can set up an authenticator app on this page.
        </EmptyState>
      }
    />
  );
}

function TurnOffButton() {
  return (
    <DialogButton small dialog={(onClose) => <TurnOffDialog onClose={onClose} />}>
      Turn off
    </DialogButton>
  );
}

function TurnOffDialog({ onClose }: { onClose: () => void }) {
  const [code, setCode] = useState("");
  return (
    <ActionDialog
      isDestructive
      clearsErrorOnEdit
      label="Turn off"
      title="Turn off your second factor?"
      run={(reason) => request("post", "/totp/turn-off", { body: { code }, reason })}
      done="Your second factor is off."
      onClose={onClose}
    >
      <p>Anyone who knows your password can then sign in as you.</p>
      <CodeField value={code} onChange={setCode} />
    </ActionDialog>
  );
}

export function EnrollDialog({ user, onClose }: { user: string; onClose: () => void }) {
  return (
    <Dialog title="Set up an authenticator app" onClose={onClose}>
      <p>This replaces any earlier app and recovery codes, and ends your other sessions.</p>
      <PasswordForm enrolls={user} />
    </Dialog>
  );
}
