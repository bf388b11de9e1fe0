import { ArrowRight, GitCompareArrows, Undo2, Workflow } from "lucide-react";
import { useState } from "react";
import { Link } from "wouter";
import type { Schema } from "@/api/client";
import { useAll } from "@/api/paging";
import { useCan } from "@/app/session";
import { Badge, Button, Card, Checkbox, DataTable, EmptyState, IconButton } from "@/ui";
import { Loaded, TextField, Time, useUrlState } from "@/ui";
import type { Column, Tone } from "@/ui";
import { Subject } from "@/ui/Subject";
import { versionName } from "@/ui/Version";
import { CompareDialog } from "./CompareDialog";
import styles from "./environments.module.css";
import { PromoteDialog } from "./promotion/PromoteDialog";
import { promotionChoices } from "./promotion/targets";
import type { Choice } from "./promotion/targets";
import { RollbackDialog } from "./RollbackDialog";
import { byStage } from "./stages";
import type { Deployment, Environment } from "./stages";

const TONES: Tone[] = ["accent", "warning", "success", "info", "danger"];
/** With more environments, labelled buttons would push the last column out of view. */
const LABELLED_ENVIRONMENTS_MAX = 3;

interface Row {
  process: string;
  /** One entry for each environment, in the order of the columns. */
  cells: (Deployment | undefined)[];
  versions: string[];
}

/** A dialog keeps the row as it was when it opened, so that it deploys the version that it shows. */
type Opened = { row: Row; kind: "promote" | "rollback" | "compare"; column: number };

interface Props {
  environments: Environment[];
  requests: Schema<"ChangeSetShape">[];
}

function toRows(deployments: Deployment[], environments: Environment[]): Row[] {
  const byName = new Map(deployments.map((each) => [`${each.environment}/${each.process}`, each]));
  return [...new Set(deployments.map(({ process }) => process))].sort().map((process) => {
    const cells = environments.map(({ environment }) => byName.get(`${environment}/${process}`));
    return { process, cells, versions: [...new Set(cells.flatMap((cell) => cell?.version ?? []))] };
  });
}

const isOff = (cell?: Deployment) => cell?.trigger_state === "off";

function differs({ versions, cells }: Row): boolean {
  return versions.length > 1 || cells.includes(undefined) || new Set(cells.map(isOff)).size > 1;
}

/** Compare the visible environments. Only a user who sees them all can be told “In sync”. */
export function comparison({ versions, cells }: Omit<Row, "process">, seesAll: boolean): string {
  if (versions.length > 1) return `${versions.length} versions`;
  if (cells.length < 2 || cells.includes(undefined)) return "";
  return cells.some(isOff) || !seesAll ? "Same version" : "In sync";
}

export function VersionMatrix({ environments, requests }: Props) {
  const deployments = useAll("/processes");
  const [search, setSearch] = useUrlState("q");
  const [only, setOnly] = useUrlState("only");
  const [opened, setOpened] = useState<Opened>();
  const can = useCan();
  const mayAsk = can({ permission: "promotion.request", anywhere: true });
  const accepting = useAll("/promotion-targets", {}, { enabled: mayAsk }).data ?? [];
  const choicesOf = (source: Deployment, { cells }: Row) =>
    promotionChoices(source, {
      visible: environments,
      accepting,
      active: cells.filter((cell) => cell !== undefined),
      can,
    });
  const seesAll = can({ permission: "environment.list" });
  const isHidden = (name: string) => !environments.some((each) => each.environment === name);
  const hidden = byStage(accepting).filter(({ environment }) => isHidden(environment));
  const columns: Column<Row>[] = [
    { header: "Process", cell: (row) => <strong className={styles.cell}>{row.process}</strong> },
    ...environments.map(({ environment }, column) => ({
      header: environment,
      cell: (row: Row) => (
        <Cell
          {...{ row, column, environments, requests, choicesOf }}
          open={(kind) => setOpened({ row, kind, column })}
        />
      ),
    })),
    ...hidden.map(({ environment }) => ({
      header: environment,
      cell: ({ process }: Row) =>
        requestLink(requests, environment, process) ?? (
          <span className="muted">Not visible to you</span>
        ),
    })),
    {
      header: "Comparison",
      kind: "actions",
      cell: (row) => (
        <div className={styles.comparison}>
          <small data-tone={row.versions.length > 1 ? "warning" : undefined}>
            {comparison(row, seesAll)}
          </small>
          <IconButton
            small
            icon={GitCompareArrows}
            label={`Compare versions of ${row.process}`}
            need={{ permission: "version.read", process: row.process, anywhere: true }}
            onClick={() => setOpened({ row, kind: "compare", column: 0 })}
          />
        </div>
      ),
    },
  ];
  const close = () => setOpened(undefined);
  const chosen = opened?.row.cells[opened.column];
  const active = opened?.row.cells.filter((cell) => cell !== undefined) ?? [];
  return (
    <>
      <div className="filters">
        <TextField
          label="Search processes"
          hideLabel
          type="search"
          placeholder="Search processes"
          value={search}
          onChange={setSearch}
        />
        <Checkbox
          label="Only differences"
          checked={Boolean(only)}
          onChange={(checked) => setOnly(checked ? "differences" : "")}
        />
      </div>
      <Card flush>
        <Loaded query={deployments}>
          {(items) => (
            <DataTable
              label="Versions by environment"
              rows={toRows(items, environments).filter(
                (row) => row.process.includes(search.toLowerCase()) && (!only || differs(row)),
              )}
              rowKey={(row) => row.process}
              columns={columns}
              empty={
                <EmptyState icon={Workflow} title="No processes to show">
                  Each deployed process appears here with its version in every environment, unless a
                  filter hides it.
                </EmptyState>
              }
            />
          )}
        </Loaded>
      </Card>
      {mayAsk && !seesAll && environments.length + hidden.length < 2 && (
        <p className="muted">
          No other environment accepts your promotion requests. Ask an administrator to require
          approval in the target, or to let you view it.
        </p>
      )}
      {opened?.kind === "compare" && (
        <CompareDialog process={opened.row.process} active={active} onClose={close} />
      )}
      {opened?.kind === "promote" && chosen && (
        <PromoteDialog
          source={chosen}
          active={active}
          choices={choicesOf(chosen, opened.row)}
          onClose={close}
        />
      )}
      {opened?.kind === "rollback" && chosen && (
        <RollbackDialog deployment={chosen} environments={environments} onClose={close} />
      )}
    </>
  );
}

function requestLink(
  requests: Props["requests"],
  environment: string | undefined,
  process: string,
) {
  const pending = requests.find(
    (each) =>
      each.environment === environment &&
      each.status === "pending" &&
      each.processes.some((change) => change.process === process),
  );
  return (
    pending && (
      <Link href={`/environments/changes/${pending.id}`}>
        <Badge tone="warning">Awaits approval</Badge>
      </Link>
    )
  );
}

interface CellProps extends Props {
  row: Row;
  column: number;
  choicesOf: (source: Deployment, row: Row) => Choice[];
  open: (kind: Opened["kind"]) => void;
}

function Cell({ row, column, environments, requests, choicesOf, open }: CellProps) {
  const { process, cells, versions } = row;
  const deployment = cells[column];
  const environment = environments[column]?.environment;
  const request = requestLink(requests, environment, process);
  if (!deployment) return request ?? <span className="muted">Not deployed</span>;
  const { version } = deployment;
  const [choice] = choicesOf(deployment, row);
  const behind = environments.find(
    (_, index) => index > column && cells[index]?.version !== version,
  );
  const next = choice?.isLater || behind;
  const verb = choice?.isRequest ? "Request promotion" : "Promote";
  const promoteLabel = `${verb}${choice?.isRequest ? " of" : ""} ${process} from ${environment}`;
  const promote = {
    small: true,
    icon: ArrowRight,
    need: choice
      ? undefined
      : { permission: "process.promote", environment: behind?.environment, process },
    onClick: () => open("promote"),
  };
  return (
    <div className={styles.cell}>
      <Link href={`/processes/${environment}/${process}`}>
        <Badge tone={versions.length > 1 ? TONES[versions.indexOf(version) % 5] : "neutral"}>
          <span title={version}>{versionName(version, deployment.version_number)}</span>
        </Badge>
      </Link>
      {request ?? (
        <small>
          <Time ms={deployment.activated_at_ms} />
          <Subject name={deployment.actor} />
        </small>
      )}
      {isOff(deployment) && (
        <Link href={`/processes/${environment}/${process}`}>
          <Badge tone="warning">Trigger off</Badge>
        </Link>
      )}
      {next &&
        (environments.length > LABELLED_ENVIRONMENTS_MAX ? (
          <IconButton {...promote} label={promoteLabel} />
        ) : (
          <Button {...promote} aria-label={promoteLabel}>
            {verb}
          </Button>
        ))}
      {deployment.former.length > 0 && (
        <IconButton
          small
          icon={Undo2}
          label={`Roll back ${process} in ${environment}`}
          need={{ permission: "process.rollback", environment, process }}
          onClick={() => open("rollback")}
        />
      )}
    </div>
  );
}
