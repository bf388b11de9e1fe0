import { useState } from "react";
import { ApiError, request } from "@/api/client";
import type { Schema } from "@/api/client";
import { useAction } from "@/api/queries";
import { Button, ErrorNotice, TextField } from "@/ui";
import { showRecoveryCodes } from "./RecoveryCodes";

interface Props {
  isPrimary?: boolean;
  /** The signed-in user who sets up or replaces an authenticator app. */
  enrolls?: string;
}

/** The form asks for the password, for a code, or for the first code of a new key. */
type Step = "password" | "code" | Schema<"TotpKeyShape">;

export function PasswordForm({ isPrimary = true, enrolls }: Props) {
  const [user, setUser] = useState(enrolls ?? "");
  const [password, setPassword] = useState("");
  const [code, setCode] = useState("");
  const [step, setStep] = useState<Step>("password");
  const newKey = typeof step === "object" ? step : null;
  const goTo = (next: Step) => {
    setCode("");
    setStep(next);
  };
  const submit = useAction(async () => {
    const body = { user, password, code };
    const createKey = async () => goTo(await request("post", "/auth/login/totp", { body }));
    try {
      if (enrolls && !newKey) return await createKey();
      const session = await request("post", "/auth/login", { body: { ...body, enroll: !!newKey } });
      if (session.recovery_codes) showRecoveryCodes(session.recovery_codes);
    } catch (error) {
      const problem = error instanceof ApiError && error.problem.code;
      if (problem === "second_factor_required") goTo("code");
      else if (problem === "enrollment_required") await createKey();
      else throw error;
    }
  });
  const startAgain = () => {
    submit.reset();
    setPassword("");
    goTo("password");
  };
  return (
    <form
      className="stack"
      onSubmit={(event) => {
        event.preventDefault();
        submit.mutate();
      }}
    >
      {newKey && <NewKey {...newKey} />}
      {step === "password" ? (
        <>
          <TextField
            label="User"
            value={user}
            onChange={setUser}
            autoComplete="username"
            readOnly={!!enrolls}
            required
          />
          <TextField
            label="Password"
            type="password"
            value={password}
            onChange={setPassword}
            autoComplete="current-password"
            required
          />
        </>
      ) : (
        <CodeField isFirst={!!newKey} value={code} onChange={setCode} />
      )}
      <ErrorNotice error={submit.error} />
      <Button type="submit" variant={isPrimary ? "primary" : "default"} busy={submit.isPending}>
        {enrolls || newKey ? "Continue" : "Sign in"}
      </Button>
      {step !== "password" && (
        <Button variant="quiet" onClick={startAgain}>
          Start again
        </Button>
      )}
    </form>
  );
}

export function CodeField(props: {
  isFirst?: boolean;
  value: string;
  onChange: (code: string) => void;
}) {
  const { isFirst, ...field } = props;
  return (
    <TextField
      {...field}
      label="Code"
      hint={
        isFirst
          ? "Enter the six digits that the app shows."
          : "Enter the six digits from your authenticator app, or a recovery code."
      }
      autoComplete="one-time-code"
      spellCheck={false}
      autoFocus
      required
    />
  );
}

function NewKey({ secret, qr_code }: Schema<"TotpKeyShape">) {
  return (
    <>
      <p>To set up your second factor, scan this QR code with an authenticator app.</p>
      <img className="qr-code" src={qr_code} alt="QR code of the key" width={200} height={200} />
      <p className="muted">
        Or type this key into the app:
        <br />
        <code>{secret.match(/.{4}/g)?.join(" ")}</code>
      </p>
    </>
  );
}
