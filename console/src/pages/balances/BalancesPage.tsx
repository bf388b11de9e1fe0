import { Scale } from "lucide-react";
import { requestFile } from "@/api/client";
import type { Schema } from "@/api/client";
import { usePages } from "@/api/paging";
import { Badge, Card, EmptyState, Page, TextField, useUrlState } from "@/ui";
import { EnvironmentFilter } from "@/ui/EnvironmentFilter";
import { formatCount } from "@/ui/format";
import { Paged } from "@/ui/Paged";
import { BalanceTable } from "./BalanceTable";
import { DownloadCsv } from "./DownloadCsv";

type Day = Schema<"DayBalance">;

const titleOf = (balance: Day) => `${balance.day} · ${balance.process} in ${balance.environment}`;

export default function BalancesPage() {
  const [environment] = useUrlState("environment");
  const [process, setProcess] = useUrlState("process");
  const [since, setSince] = useUrlState("since");
  const [until, setUntil] = useUrlState("until");
  const query = { environment, process, since, until };
  const pages = usePages("/balances", { query });
  return (
    <Page
      title="Balances"
      description="The records of each day (UTC), by source and target. The default period is one week."
      actions={
        <DownloadCsv name="balances" read={() => requestFile("/balances/export", { query })} />
      }
    >
      <div className="filters">
        <EnvironmentFilter />
        <TextField label="Process" value={process} onChange={setProcess} />
        <TextField label="First day" type="date" value={since} onChange={setSince} />
        <TextField label="Last day" type="date" value={until} onChange={setUntil} />
      </div>
      <Paged query={pages}>
        {(days) =>
          days.length ? (
            <div className="stack">
              {days.map((day) => (
                <DayCard key={titleOf(day)} balance={day} />
              ))}
            </div>
          ) : (
            <EmptyState icon={Scale} title="No records in this period">
              Choose other days, or check the full name of the process.
            </EmptyState>
          )
        }
      </Paged>
    </Page>
  );
}

function DayCard({ balance }: { balance: Day }) {
  const { executions, uncounted } = balance.totals;
  const counts = (
    <>
      <Badge>Executions: {formatCount(executions)}</Badge>
      {uncounted > 0 && <Badge tone="warning">Incomplete: {formatCount(uncounted)}</Badge>}
    </>
  );
  return (
    <Card flush title={titleOf(balance)} actions={counts}>
      <BalanceTable label={titleOf(balance)} balance={balance} />
    </Card>
  );
}
