import { GitCompare } from "lucide-react";
import { request } from "@/api/client";
import { useAction } from "@/api/queries";
import { Button, Dialog, ErrorNotice, Notice } from "@/ui";
import { plural } from "@/ui/format";
import { Reports } from "./Reports";
import { finish } from "./requests";
import type { Scope } from "./requests";

const asError = (error: unknown) => (error instanceof Error ? error : new Error(String(error)));

/** Compare both sides, and offer to fix the differences. A fix ends with another comparison. */
export function CompareButton({
  scope,
  disabledReason,
}: {
  scope: Scope;
  disabledReason?: string;
}) {
  const run = (action: "fix" | "compare") =>
    finish(
      scope,
      request("post", `/syncs/{environment}/{process}/${action}`, {
        path: scope,
        site: scope.site,
        body: {},
      }),
    );
  const compare = useAction(async ({ fixes }: { fixes: boolean }) => {
    // A fix fails if one record is refused, although it has written the others.
    const fixError = fixes ? await run("fix").then(() => null, asError) : null;
    return { fixError, reports: await run("compare") };
  });
  const differences = compare.data?.reports.reduce((sum, each) => sum + each.differences, 0);
  const fixes = compare.variables?.fixes;
  return (
    <>
      <Button
        icon={GitCompare}
        need={{ permission: "sync.compare", ...scope }}
        disabledReason={disabledReason}
        onClick={() => compare.mutate({ fixes: false })}
      >
        Compare
      </Button>
      {!compare.isIdle && (
        <Dialog title="Compare both sides" size="wide" onClose={compare.reset}>
          {compare.isPending && (
            <Notice>{fixes ? "Fixing, and comparing again…" : "Reading both sides…"}</Notice>
          )}
          <ErrorNotice error={compare.data?.fixError ?? compare.error} />
          {differences === 0 && <Notice tone="success">Both sides agree.</Notice>}
          {!!differences && (
            <Notice
              tone="warning"
              title={`${plural(differences, "difference")}${fixes ? " left" : ""}`}
            >
              A fix follows the sync’s rules and limits. Records that need a decision stay on the
              sync’s page.
            </Notice>
          )}
          <Reports reports={compare.data?.reports ?? []} />
          <div className="row end">
            <Button onClick={compare.reset}>Done</Button>
            {!!differences && (
              <Button
                variant="primary"
                need={{ permission: "sync.fix", ...scope }}
                onClick={() => compare.mutate({ fixes: true })}
              >
                Fix the differences
              </Button>
            )}
          </div>
        </Dialog>
      )}
    </>
  );
}
