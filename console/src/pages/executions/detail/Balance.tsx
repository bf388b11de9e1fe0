import { Scale } from "lucide-react";
import { requestFile } from "@/api/client";
import { useRead } from "@/api/queries";
import { BalanceTable } from "@/pages/balances/BalanceTable";
import { DownloadCsv } from "@/pages/balances/DownloadCsv";
import { Badge, Card, EmptyState, Loaded } from "@/ui";
import type { Execution } from "../execution";

/** No event announces a checkpoint. */
const REFRESH_MS = 2_000;

export function Balance({ execution }: { execution: Execution }) {
  const path = { execution: execution.part_of || execution.id };
  const query = useRead(
    "/executions/{execution}/balance",
    { path },
    { refetchInterval: execution.state === "ASSIGNED" && REFRESH_MS },
  );
  const read = () => requestFile("/executions/{execution}/balance/export", { path });
  return (
    <Loaded query={query}>
      {(balance) =>
        balance.totals.uncounted && balance.lines.length === 0 ? (
          <EmptyState icon={Scale} title="No counts">
            An execution reports its counts from its first checkpoint.
          </EmptyState>
        ) : (
          <Card
            flush
            title={execution.part_of ? "Records of the parent execution" : "Records"}
            actions={<DownloadCsv name={`balance-${path.execution}`} read={read} />}
          >
            {balance.totals.uncounted > 0 && (
              <Badge tone="warning">Stopped while running: targets may have more records</Badge>
            )}
            <BalanceTable label="Balance" balance={balance} />
          </Card>
        )
      }
    </Loaded>
  );
}
