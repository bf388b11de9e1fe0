import { useState } from "react";
import { request } from "@/api/client";
import type { Schema } from "@/api/client";
import { useRead } from "@/api/queries";
import { ActionButton, ActionDialog, Card, Facts, Loaded, TextArea } from "@/ui";
import { DialogButton } from "@/ui/DialogButton";

type AllowList = Schema<"OutboundShape">;

const ROUTE = "/environments/{environment}/outbound";
const NEED = { permission: "environment.outbound" };
const KINDS = [
  { key: "hosts", label: "Hosts", hint: "Such as crm.example.com, *.example.com or 10.1.0.0/16." },
  { key: "ports", label: "Ports", hint: "Such as 443 or 8000-8999. Empty allows all ports." },
  { key: "file_roots", label: "Folders", hint: "Absolute paths on the nodes." },
  { key: "secrets", label: "Node secrets", hint: "References such as env:SHOP_*." },
  { key: "connectors", label: "Extension connectors", hint: "Their destinations are not checked." },
  { key: "sites", label: "Sites", hint: "Where site.send may send: names, patterns or hub." },
] as const;

interface Props {
  environment: string;
  /** Whether the environment runs at sites, to which this list does not apply. */
  isHubOnly: boolean;
}

export function OutboundCard({ environment, isHubOnly }: Props) {
  const where = isHubOnly ? " at the hub" : "";
  const query = useRead(ROUTE, { path: { environment } });
  const list = query.data;
  const actions = list && (
    <>
      {list.restricted && (
        <ActionButton
          small
          isDestructive
          need={NEED}
          label="Remove list"
          title={`Remove the allow list of ${environment}${where}?`}
          done="The allow list is removed."
          run={(reason) => request("delete", ROUTE, { path: { environment }, reason })}
        >
          <p>The environment keeps only what its deployed processes use.</p>
        </ActionButton>
      )}
      <DialogButton
        small
        need={NEED}
        dialog={(onClose) => <OutboundDialog {...{ list, where, onClose }} />}
      >
        {list.restricted ? "Edit list" : "Add a list"}
      </DialogButton>
    </>
  );
  return (
    <Card title={`Outbound allow list${where}`} actions={actions}>
      <Loaded query={query}>
        {(list) =>
          list.restricted ? (
            <Facts
              items={Object.fromEntries(
                KINDS.map(({ key, label }) => [
                  label,
                  list[key]?.length ? (
                    <code key={key}>{list[key].join(", ")}</code>
                  ) : key === "ports" ? (
                    "All"
                  ) : (
                    "None"
                  ),
                ]),
              )}
            />
          ) : (
            <p>
              {isHubOnly
                ? "The hub has no list for this environment. Each site has its own."
                : "There is no list, so this environment reaches what an administrator has deployed or approved."}
            </p>
          )
        }
      </Loaded>
      {!!list?.granted?.length && (
        <Facts
          items={{
            Granted: <code>{list.granted.join(", ")}</code>,
            Shared: list.shared?.length ? <code>{list.shared.join(", ")}</code> : undefined,
          }}
        />
      )}
    </Card>
  );
}

function OutboundDialog({
  list,
  where,
  onClose,
}: {
  list: AllowList;
  where: string;
  onClose: () => void;
}) {
  const { environment } = list;
  const [edits, setEdits] = useState<Record<string, string>>({});
  const text = (key: (typeof KINDS)[number]["key"]) => edits[key] ?? list[key]?.join("\n") ?? "";
  const body = Object.fromEntries(
    KINDS.map(({ key }) => [
      key,
      text(key)
        .split("\n")
        .map((line) => line.trim())
        .filter(Boolean),
    ]),
  );
  return (
    <ActionDialog
      title={`Outbound allow list of ${environment}${where}`}
      size="wide"
      label="Save"
      done={`The allow list is saved${where}.`}
      onClose={onClose}
      run={(reason) => request("put", ROUTE, { path: { environment }, body, reason })}
    >
      <p>
        Write one entry per line. Anything that is not listed is refused at once, also for deployed
        processes, and the environment's triggers restart.
      </p>
      <div className="columns">
        {KINDS.map(({ key, label, hint }) => (
          <TextArea
            key={key}
            {...{ label, hint }}
            className="mono"
            rows={3}
            value={text(key)}
            onChange={(value) => setEdits({ ...edits, [key]: value })}
          />
        ))}
      </div>
    </ActionDialog>
  );
}
