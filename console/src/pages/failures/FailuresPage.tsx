import { useCan } from "@/app/session";
import { Page, Tabs, useUrlState } from "@/ui";
import { BulkActions } from "./BulkActions";
import { DeadLetters } from "./DeadLetters";
import { FailureGroups } from "./FailureGroups";
import { ParkedExecutions } from "./ParkedExecutions";

const TABS = [
  {
    id: "failures",
    label: "Failed executions",
    needs: "execution.list",
    content: <FailureGroups />,
  },
  {
    id: "in-doubt",
    label: "In doubt and parked",
    needs: "execution.list",
    content: <ParkedExecutions />,
  },
  { id: "dead-letters", label: "Dead letters", needs: "deadletter.list", content: <DeadLetters /> },
  { id: "bulk", label: "Bulk actions", needs: "bulk.list", content: <BulkActions /> },
];

export default function FailuresPage() {
  const can = useCan();
  const [tab, setTab] = useUrlState("tab", "failures");
  const tabs = TABS.filter(({ needs }) => can({ permission: needs, anywhere: true }));
  return (
    <Page title="Failures" description="Find out what went wrong, and repair it.">
      <Tabs label="Failures" tabs={tabs} value={tab} onChange={setTab} />
    </Page>
  );
}
