import { Check, X } from "lucide-react";
import { Link, useParams } from "wouter";
import { request } from "@/api/client";
import { useRead } from "@/api/queries";
import { useCaller, useCan } from "@/app/session";
import { ActionButton, Badge, Card, DataTable, Facts, Loaded, Notice, Page, Time } from "@/ui";
import { DialogButton } from "@/ui/DialogButton";
import { Subject } from "@/ui/Subject";
import { ApproveDialog } from "./ApproveDialog";
import { ChangeStatus, describeChange, VersionChange } from "./changes";
import type { Change } from "./changes";
import { Review } from "./review/Review";
import { CONDITIONS } from "./stages";

const OPEN = ["pending", "outdated", "approved"];

export default function ChangePage() {
  const { id } = useParams<{ id: string }>();
  const query = useRead("/promotions/{promotion}", { path: { promotion: id } });
  const change = query.data;
  const can = useCan();
  const tab = change?.status === "deployed" ? "history" : "requests";
  return (
    <Page
      title={change ? `${change.environment}: ${describeChange(change)}` : "Change"}
      parent={{ label: "Environments", href: `/environments?tab=${tab}` }}
      status={change && <ChangeStatus status={change.status} />}
      actions={change && OPEN.includes(change.status) && <Decisions change={change} />}
    >
      <Loaded query={query}>
        {({ diff, ...change }) => (
          <>
            {change.status === "pending" && (
              <Notice>
                Nothing is deployed yet.{" "}
                {change.needs_administrator ? (
                  "An administrator must approve the new grants of this request."
                ) : (
                  <>
                    A user other than <Subject name={change.author} /> must approve this request.
                  </>
                )}
              </Notice>
            )}
            {change.status === "outdated" && (
              <Notice tone="warning">
                Something that this request changes or uses has changed since it was made. Request
                the change again.
              </Notice>
            )}
            <Summary change={change} />
            <Card title="Changes">
              {!can({
                permission: "promotion.read",
                environment: change.environment,
                anywhere: true,
              }) ? (
                <p className="muted">
                  Your roles do not show what runs in {change.environment}. The approver sees the
                  changes.
                </p>
              ) : (
                <Review
                  diff={diff}
                  replaced={change.processes
                    .filter((each) => each.previous_number)
                    .map(({ process, previous_version }) => ({
                      process,
                      version: previous_version,
                    }))}
                  empty="No file changes."
                />
              )}
            </Card>
          </>
        )}
      </Loaded>
    </Page>
  );
}

function Summary({ change }: { change: Change }) {
  const { environment, checks, decided_by } = change;
  const mayOpen = useCan()({ permission: "environment.read", environment });
  return (
    <div className="columns">
      <Card title="Request">
        <Facts
          items={{
            Environment: mayOpen ? (
              <Link href={`/environments/${environment}`}>{environment}</Link>
            ) : (
              environment
            ),
            ...(change.requested_from && { From: change.requested_from }),
            Author: <Subject name={change.author} />,
            Requested: <Time ms={change.requested_at_ms} />,
            Reason: change.reason,
            Checks: checks.length ? (
              <span className="row">
                {checks.map((name) => (
                  <Badge key={name} tone="success">
                    {CONDITIONS[name]?.label ?? name} passed
                  </Badge>
                ))}
              </span>
            ) : (
              "None required"
            ),
            ...(change.replay && { Replay: change.replay }),
            ...(change.replay_accepted_by && {
              "Replay accepted by": <Subject name={change.replay_accepted_by} />,
            }),
            Settings: change.changes_settings ? "Changed" : "Unchanged",
            "Decided by": decided_by && <Subject name={decided_by} />,
            Decided: decided_by && <Time ms={change.decided_at_ms} />,
            "Reason for the decision": change.decision_reason,
            ID: <code>{change.id}</code>,
          }}
        />
      </Card>
      {change.processes.length > 0 && (
        <Card title="Processes" flush>
          <DataTable
            label="Changed processes"
            rows={change.processes}
            rowKey={(row) => row.process}
            empty={null}
            columns={[
              { header: "Process", cell: (row) => row.process },
              { header: "Version", cell: (row) => <VersionChange {...row} /> },
              {
                header: "Trigger",
                cell: (row) =>
                  row.trigger_on === row.trigger_was_on ? (
                    <span className="muted">Unchanged</span>
                  ) : (
                    <Badge tone="warning">Turned {row.trigger_on ? "on" : "off"}</Badge>
                  ),
              },
            ]}
          />
        </Card>
      )}
    </div>
  );
}

function Decisions({ change }: { change: Change }) {
  const { environment, author, status, processes } = change;
  const can = useCan();
  const isOwn = useCaller().subject === author;
  const process = processes.length === 1 ? processes[0]?.process : undefined;
  const decision = (verb: "reject" | "withdraw") => ({
    need: {
      permission: `promotion.${verb}`,
      environment: (verb === "withdraw" && change.requested_from) || environment,
      process,
    },
    run: (reason: string) =>
      request("post", `/promotions/{promotion}/${verb}`, {
        path: { promotion: change.id },
        body: { reason },
      }),
  });
  const needsAnother =
    isOwn &&
    !(
      !change.requested_from &&
      change.needs_administrator &&
      can({ permission: "environment.outbound" })
    );
  const obstacle = needsAnother
    ? "Another user must approve your request."
    : status === "outdated"
      ? "An outdated request cannot be approved."
      : undefined;
  return (
    <>
      {isOwn ? (
        <ActionButton
          {...decision("withdraw")}
          label="Withdraw"
          title="Withdraw this request?"
          done="The request is withdrawn."
        />
      ) : (
        <ActionButton
          {...decision("reject")}
          icon={X}
          isDestructive
          label="Reject"
          title="Reject this request?"
          done="The request is rejected."
        />
      )}
      <DialogButton
        need={{ permission: "promotion.approve", environment, process }}
        variant="primary"
        icon={Check}
        disabledReason={obstacle}
        dialog={(onClose) => <ApproveDialog {...{ change, onClose }} />}
      >
        Approve
      </DialogButton>
    </>
  );
}
