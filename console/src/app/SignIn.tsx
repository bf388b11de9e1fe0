import { useState } from "react";
import { request } from "@/api/client";
import { useAction } from "@/api/queries";
import { Button, Card, ErrorNotice, TextField } from "@/ui";

export function SignIn() {
  const [user, setUser] = useState("");
  const [password, setPassword] = useState("");
  const signIn = useAction(() => request("post", "/auth/login", { body: { user, password } }));
  return (
    <main className="centered">
      <title>Sign in · Molecule</title>
      <img src="/favicon.svg" alt="" width={40} height={40} />
      <h1>Sign in to Molecule</h1>
      <Card>
        <form
          className="stack"
          onSubmit={(event) => {
            event.preventDefault();
            signIn.mutate();
          }}
        >
          <TextField
            label="User"
            value={user}
            onChange={setUser}
            autoComplete="username"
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
          <ErrorNotice error={signIn.error} />
          <Button type="submit" variant="primary" busy={signIn.isPending}>
            Sign in
          </Button>
        </form>
      </Card>
    </main>
  );
}
