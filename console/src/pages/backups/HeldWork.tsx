import { useState } from "react";
import { request } from "@/api/client";
import type { Schema } from "@/api/client";
import { useRead } from "@/api/queries";
import { useCan } from "@/app/session";
import { ActionButton, Card, Checkbox, DataTable, Select, Time } from "@/ui";
import { formatCount, plural } from "@/ui/format";

type Held = Schema<"HeldProcess">;
type Assumption = Schema<"LetGoBody">["assume"];

const ASSUMPTIONS = [
  { value: "verify", label: "Check with the target, or ask me" },
  { value: "done", label: "Assume that they were sent" },
  { value: "repeat", label: "Send them again" },
];

function ReleaseButton({ held: { environment, process, trigger_on } }: { held: Held }) {
  const [assume, setAssume] = useState("verify");
  const [triggers, setTriggers] = useState(true);
  return (
    <ActionButton
      small
      label="Release"
      title={`Release ${process} in ${environment}?`}
      need={{ permission: "process.release", environment, process }}
      run={(reason) =>
        request("post", "/cluster/release/{process}", {
          path: { process },
          body: { environment, assume: assume as Assumption, triggers, reason },
        })
      }
      done={({ released }) => `Released ${process} and ${plural(released, "execution")}.`}
    >
      <Select
        label="Requests that must be sent only once"
        hint="They may have been sent after the backup was made."
        value={assume}
        onChange={setAssume}
        options={ASSUMPTIONS}
      />
      {trigger_on && (
        <Checkbox
          label="Start its trigger, which may read input that was already processed"
          checked={triggers}
          onChange={setTriggers}
        />
      )}
    </ActionButton>
  );
}

/** List the processes that a restore holds, if there are any. */
export function HeldWork() {
  const enabled = useCan()({ permission: "process.list_held", anywhere: true });
  const { data } = useRead("/cluster/held", {}, { enabled });
  if (!data?.items.length) return null;
  return (
    <Card title="On hold after a restore" flush>
      <div className="card-body">
        <p>
          The cluster has no record of its work between <Time exact ms={data.gap_from_ms} /> and{" "}
          <Time exact ms={data.gap_to_ms} />. These processes start nothing until you release them.
        </p>
      </div>
      <DataTable
        label="Held processes"
        rows={data.items}
        rowKey={(row) => `${row.environment}/${row.process}`}
        empty={null}
        columns={[
          { header: "Process", cell: (row) => row.process },
          { header: "Environment", cell: (row) => row.environment },
          { header: "Held", cell: (row) => (row.trigger_only ? "Only its trigger" : "All work") },
          { header: "Executions", kind: "number", cell: (row) => formatCount(row.count) },
          { header: "Missed runs", kind: "number", cell: (row) => formatCount(row.missed.length) },
          { header: "Actions", kind: "actions", cell: (row) => <ReleaseButton held={row} /> },
        ]}
      />
    </Card>
  );
}
