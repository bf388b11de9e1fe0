import { useRead } from "@/api/queries";
import { useCan } from "@/app/session";
import { PARKED } from "@/pages/executions/execution";
import { useScope } from "@/pages/executions/filters";
import { Badge, Button, Notice, Page, Tabs, useUrlState } from "@/ui";
import { BulkActions } from "./BulkActions";
import { DeadLetters } from "./DeadLetters";
import { FailureGroups } from "./FailureGroups";
import { ParkedExecutions } from "./ParkedExecutions";

const COUNTED_MAX = 20;

function counted(label: string, page: { items: unknown[]; next: string | null } | undefined) {
  if (!page?.items.length) return label;
  return (
    <>
      {label} <Badge tone="warning">{`${page.items.length}${page.next ? "+" : ""}`}</Badge>
    </>
  );
}

export default function FailuresPage() {
  const can = useCan();
  const [tab, setTab] = useUrlState("tab", "failures");
  const query = { ...useScope(), limit: COUNTED_MAX };
  const listsDeadLetters = can({ permission: "deadletter.list", anywhere: true });
  const parked = useRead("/executions", { query: { ...query, state: PARKED.join() } });
  const open = useRead(
    "/deadletters",
    { query: { ...query, state: "open" } },
    { enabled: listsDeadLetters },
  );
  const pointTo = (id: string, page: { items: unknown[] } | undefined, text: string) =>
    !!page?.items.length && (
      <Notice
        tone="warning"
        action={
          <Button small onClick={() => setTab(id)}>
            Show them
          </Button>
        }
      >
        {text}
      </Notice>
    );
  const failures = (
    <>
      {pointTo("in-doubt", parked.data, "Executions are in doubt or parked, and need a decision.")}
      {pointTo(
        "dead-letters",
        open.data,
        "Records were set aside as dead letters, and need a correction.",
      )}
      <FailureGroups />
    </>
  );
  const tabs = [
    { id: "failures", label: "Failed executions", content: failures },
    {
      id: "in-doubt",
      label: counted("In doubt and parked", parked.data),
      content: <ParkedExecutions />,
    },
    listsDeadLetters && {
      id: "dead-letters",
      label: counted("Dead letters", open.data),
      content: <DeadLetters />,
    },
    can({ permission: "bulk.list", anywhere: true }) && {
      id: "bulk",
      label: "Bulk actions",
      content: <BulkActions />,
    },
  ].filter((each) => each !== false);
  return (
    <Page coversSites title="Failures" description="Find out what went wrong, and repair it.">
      <Tabs label="Failures" tabs={tabs} value={tab} onChange={setTab} />
    </Page>
  );
}
