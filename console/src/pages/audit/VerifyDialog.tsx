import { useState } from "react";
import { request } from "@/api/client";
import { useAction } from "@/api/queries";
import { Button, Dialog, ErrorNotice, Notice, TextField } from "@/ui";
import { plural } from "@/ui/format";

async function verify(anchor: string) {
  let result = await request("get", "/audit/verify", { query: { anchor } });
  while (result.next) {
    result = await request("get", "/audit/verify", { query: { anchor, cursor: result.next } });
  }
  return result;
}

export function VerifyDialog({ onClose }: { onClose: () => void }) {
  const [anchor, setAnchor] = useState("");
  const { data, error, isPending, mutate } = useAction(verify);
  return (
    <Dialog title="Verify the audit log" onClose={onClose}>
      <p>
        Each record contains the hash of the previous one, which exposes altered and missing
        records. This checks one node's copy, and <code>molecule audit verify</code> checks all.
      </p>
      <TextField
        label="Earlier anchor (optional)"
        hint="An anchor that you stored elsewhere also exposes a rewritten chain."
        value={anchor}
        onChange={setAnchor}
      />
      <ErrorNotice error={error} />
      {data?.problem && (
        <Notice tone="danger" title={`The chain on ${data.node} is broken`}>
          {data.problem}
        </Notice>
      )}
      {data && !data.problem && (
        <>
          <Notice tone="success" title={`The chain on ${data.node} is intact`}>
            Checked {plural(data.last - data.first + 1, "record")}. Store this anchor outside the
            cluster:
          </Notice>
          <pre className="code">{data.anchor}</pre>
        </>
      )}
      <div className="row end">
        <Button variant="primary" busy={isPending} onClick={() => mutate(anchor.trim())}>
          Verify the chain
        </Button>
      </div>
    </Dialog>
  );
}
