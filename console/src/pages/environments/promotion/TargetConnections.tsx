import { lazy, Suspense, useState } from "react";
import { useAll } from "@/api/paging";
import { useCan } from "@/app/session";
import { useComponents } from "@/designer/forms/components";
import { useConnectionFiles } from "@/pages/connections/useConnectionFiles";
import { addressOf, valuesOf } from "@/pages/design/draft/connections";
import { Badge, Button, Card, DataTable, ErrorNotice, Loading } from "@/ui";
import { useVersionFiles } from "@/ui/Version";
import type { Deployment } from "../stages";
import { neededConnections } from "./needs";
import type { NeededConnection } from "./needs";

const ConnectionDialog = lazy(() => import("@/pages/connections/ConnectionDialog"));
const SetUpDialog = lazy(() => import("./SetUpDialog"));

interface Props {
  source: Deployment;
  target: string;
  needsApproval: boolean;
}

/** Show where the version's connections lead in the target, and ask for those that it lacks. */
export function TargetConnections({ source, target, needsApproval }: Props) {
  const [opened, open] = useState<NeededConnection>();
  const components = useComponents();
  const version = useVersionFiles(source.process, source.version);
  const read = useConnectionFiles([source.environment, target]);
  const enabled = useCan()({ permission: "credential.list", environment: target });
  const credentials = useAll("/credentials", { query: { environment: target } }, { enabled });
  const reads = [components, version, read];
  if (reads.some(({ isLoading }) => isLoading)) return <Loading />;
  if (!components.data || !version.data || !read.files.has(target)) {
    return <ErrorNotice error={reads.find(({ error }) => error)?.error ?? null} />;
  }
  const side = (environment: string) => ({ environment, files: read.files.get(environment) ?? {} });
  const rows = neededConnections(components.data, version.data.files, side(source.environment), {
    ...side(target),
    credentials: credentials.data?.map(({ credential }) => credential),
  });
  if (!rows.length) return null;
  const onClose = () => open(undefined);
  return (
    <Card flush>
      <DataTable
        label={`Connections in ${target}`}
        rows={rows}
        rowKey={(row) => row.name}
        empty={null}
        columns={[
          { header: "Connection", cell: (row) => row.name },
          {
            header: `Address in ${target}`,
            cell: (row) =>
              row.problem ? (
                <Badge tone="warning">{row.problem}</Badge>
              ) : (
                addressOf({ ...row, address: valuesOf(row) }) || "None"
              ),
          },
          {
            header: "Actions",
            kind: "actions",
            cell: (row) => (
              <Button
                small
                variant={row.problem && "primary"}
                aria-label={`${row.problem ? "Set up" : "Change"} ${row.name}`}
                need={{ permission: "process.apply", environment: target }}
                onClick={() => open(row)}
              >
                {row.problem ? "Set up" : "Change"}
              </Button>
            ),
          },
        ]}
      />
      <Suspense>
        {opened?.isListed && (
          <ConnectionDialog isFileFixed environment={target} name={opened.name} onClose={onClose} />
        )}
        {opened && !opened.isListed && (
          <SetUpDialog
            catalog={components.data}
            environment={target}
            connection={opened}
            {...{ needsApproval, onClose }}
          />
        )}
      </Suspense>
    </Card>
  );
}
