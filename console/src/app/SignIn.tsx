import { KeyRound } from "lucide-react";
import { useState } from "react";
import { apiUrl, request } from "@/api/client";
import type { Schema } from "@/api/client";
import { useAction, useRead } from "@/api/queries";
import { Button, Card, ErrorNotice, Loaded, TextField } from "@/ui";

export function SignIn() {
  const query = useRead("/auth/methods");
  return (
    <main className="centered">
      <title>Sign in · Molecule</title>
      <img src="/favicon.svg" alt="" width={40} height={40} />
      <h1>Sign in to Molecule</h1>
      <Card>
        <div className="stack">
          <Loaded query={query}>{({ methods }) => <Methods methods={methods} />}</Loaded>
        </div>
      </Card>
    </main>
  );
}

function Methods({ methods }: Pick<Schema<"SignInMethodsShape">, "methods">) {
  if (methods.includes("link")) {
    return (
      <>
        <p>
          Open the newest link that <code>molecule console</code> printed in your terminal. Each
          link works once.
        </p>
        <p className="muted">
          For a new link, run the command again. If your session has ended, run{" "}
          <code>molecule login</code> first.
        </p>
      </>
    );
  }
  if (!methods.length) {
    return (
      <>
        <p>This cluster has no users yet. To open the console as its admin, run:</p>
        <pre className="code">molecule console</pre>
        <p>To sign in on this page, create a user and reload:</p>
        <pre className="code">molecule user create NAME --role admin</pre>
      </>
    );
  }
  const hasOidc = methods.includes("oidc");
  const next = location.pathname + location.search;
  return (
    <>
      {hasOidc && (
        <Button
          variant="primary"
          icon={KeyRound}
          onClick={() => location.assign(apiUrl("/auth/oidc/login", { query: { next } }))}
        >
          Continue with single sign-on
        </Button>
      )}
      {methods.includes("password") && <PasswordForm isPrimary={!hasOidc} />}
    </>
  );
}

function PasswordForm({ isPrimary }: { isPrimary: boolean }) {
  const [user, setUser] = useState("");
  const [password, setPassword] = useState("");
  const signIn = useAction(() => request("post", "/auth/login", { body: { user, password } }));
  return (
    <form
      className="stack"
      onSubmit={(event) => {
        event.preventDefault();
        signIn.mutate();
      }}
    >
      <TextField label="User" value={user} onChange={setUser} autoComplete="username" required />
      <TextField
        label="Password"
        type="password"
        value={password}
        onChange={setPassword}
        autoComplete="current-password"
        required
      />
      <ErrorNotice error={signIn.error} />
      <Button type="submit" variant={isPrimary ? "primary" : "default"} busy={signIn.isPending}>
        Sign in
      </Button>
    </form>
  );
}
