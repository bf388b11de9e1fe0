import { Activity } from "lucide-react";
import { useState } from "react";
import { request } from "@/api/client";
import type { Result } from "@/api/client";
import { useAction } from "@/api/queries";
import { Prose } from "@/designer/forms/Hint";
import { STAGES } from "@/pages/connections/status";
import { sentence } from "@/pages/executions/execution";
import { Badge, Button, Card, DataTable, Dialog, ErrorNotice, Loading, Notice, Select } from "@/ui";
import { plural } from "@/ui/format";
import { SiteLink } from "../cells";
import styles from "../sites.module.css";

const ROUTE = "/connections/{environment}/{connection}/test-sites";
type Tested = Result<"post", typeof ROUTE>["items"][number];

/** The results, in the order in which they are listed. */
const RESULTS = {
  failed: { label: "Failed", tone: "danger" },
  unknown: { label: "No answer", tone: "warning" },
  refused: { label: "Not allowed", tone: "warning" },
  offline: { label: "Offline", tone: "warning" },
  ok: { label: "Passed", tone: "success" },
  not_deployed: { label: "Not deployed", tone: "neutral" },
  not_enrolled: { label: "Not enrolled", tone: "neutral" },
} as const;

/** Test a connection at every site. With several connections, the user chooses one first. */
export function TestSitesButton(props: { environment: string; connections: readonly string[] }) {
  const { environment, connections } = props;
  const [isOpen, setOpen] = useState(false);
  const test = useAction((connection: string) =>
    request("post", ROUTE, { path: { environment, connection }, body: {} }),
  );
  const [only] = connections.length === 1 ? connections : [];
  const connection = test.variables ?? "";
  function open() {
    setOpen(true);
    if (only) test.mutate(only);
    else test.reset();
  }
  if (!connections.length) return null;
  return (
    <>
      <Button icon={Activity} need={{ permission: "connection.test", environment }} onClick={open}>
        Test at every site
      </Button>
      {isOpen && (
        <Dialog
          title={`Test of ${only ?? "a connection"} at every site`}
          size="wide"
          isUnsaved={false}
          onClose={() => setOpen(false)}
        >
          {!only && (
            <Select
              label="Connection"
              value={connection}
              onChange={(name) => test.mutate(name)}
              options={[
                { value: "", label: "Choose a connection", disabled: true },
                ...connections,
              ]}
            />
          )}
          <ErrorNotice error={test.error} />
          {test.isPending && <Loading />}
          {test.data && <Results items={test.data.items} />}
          <div className="row end">
            <Button
              busy={test.isPending}
              disabled={!connection}
              onClick={() => test.mutate(connection)}
            >
              Test again
            </Button>
          </div>
        </Dialog>
      )}
    </>
  );
}

function Results({ items }: { items: Tested[] }) {
  const order = Object.keys(RESULTS);
  const count = (wanted: Tested["result"]) =>
    items.filter(({ result }) => result === wanted).length;
  const [passed, failed] = [count("ok"), count("failed")];
  const untested = items.length - passed - failed;
  const isClean = passed > 0 && passed === items.length && items.every((each) => each.is_current);
  return (
    <>
      <Notice tone={failed ? "danger" : isClean ? "success" : "warning"}>
        The test passed at {passed} of {plural(items.length, "site")}.
        {failed > 0 && ` It failed at ${failed}.`}
        {untested > 0 && ` There is no result for ${untested}.`}
      </Notice>
      <Card flush>
        <div className={styles.scrolled}>
          <DataTable
            label="Result by site"
            rows={items.toSorted((a, b) => order.indexOf(a.result) - order.indexOf(b.result))}
            rowKey={(row) => row.site}
            empty={null}
            columns={[
              { header: "Site", cell: (row) => <SiteLink name={row.site} /> },
              {
                header: "Result",
                cell: ({ result, failed_stage: stage }) => (
                  <Badge tone={RESULTS[result].tone}>
                    {RESULTS[result].label}
                    {stage && `: ${STAGES[stage as keyof typeof STAGES] ?? stage}`}
                  </Badge>
                ),
              },
              { header: "Details", cell: (row) => <Details {...row} /> },
            ]}
          />
        </div>
      </Card>
    </>
  );
}

function Details(row: Tested) {
  const wasTested = row.result === "ok" || row.result === "failed";
  return (
    <>
      {wasTested && `Passed on ${row.nodes_ok} of ${plural(row.nodes_total, "node")}. `}
      {row.error && <Prose text={sentence(row.error)} />}{" "}
      {row.result === "failed" && <code>{row.error_code}</code>}
      {row.next_step && (
        <p className="muted">
          <Prose text={row.next_step} />
        </p>
      )}
      {wasTested && !row.is_current && (
        <p>
          <Badge tone="warning">Outdated</Badge> The site has not confirmed the latest settings, so
          it may have tested an earlier address.
        </p>
      )}
    </>
  );
}
