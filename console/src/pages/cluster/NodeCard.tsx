import { Crown, Server, ServerOff } from "lucide-react";
import type { ReactNode } from "react";
import { Link } from "wouter";
import type { Schema } from "@/api/client";
import { Badge, Time } from "@/ui";
import { formatCount } from "@/ui/format";
import { DrainButton } from "./DrainButton";
import type { Report } from "./failover";
import { nodeHealth, nodeRole } from "./health";
import type { Cluster, Node } from "./health";
import { Load } from "./Load";
import styles from "./NodeCard.module.css";

const TILES_MAX = 48;

interface Tile {
  id: string;
  process?: string;
  kind: keyof typeof TILE_KINDS;
}

const TILE_KINDS = {
  free: "Free",
  running: "Running",
  resumed: "Resumed here",
  left: "Was on the lost node",
  doubt: "In doubt",
};

interface FrameProps {
  id: string;
  look: "lost" | "leader" | "normal";
  subtitle: ReactNode;
  badge?: ReactNode;
  children: ReactNode;
}

export function NodeFrame({ id, look, subtitle, badge, children }: FrameProps) {
  const Icon = { lost: ServerOff, leader: Crown, normal: Server }[look];
  return (
    <article className={styles.node} data-look={look} aria-label={`Node ${id}`}>
      <div className={styles.heading}>
        <Icon size={38} strokeWidth={1.75} aria-hidden />
        <div>
          <h3 className="truncate">{id}</h3>
          <small>{subtitle}</small>
        </div>
        {badge}
      </div>
      {children}
    </article>
  );
}

interface Props {
  node: Node;
  cluster: Cluster;
  running: Schema<"ExecutionHead">[];
  report?: Report;
}

export function NodeCard({ node, cluster, running, report }: Props) {
  const { label, tone } = nodeHealth(node);
  const role = nodeRole(node, cluster);
  const moved = new Set(report?.executions.map(({ execution }) => execution));
  const tiles = running
    .filter((execution) => execution.node === node.id)
    .map(({ id, process }): Tile => ({ id, process, kind: moved.has(id) ? "resumed" : "running" }))
    .reverse()
    .sort((a, b) => Number(b.kind === "resumed") - Number(a.kind === "resumed"));
  const ownReport = report?.node === node.id ? report : undefined;
  const details = [role, node.zone && `zone ${node.zone}`, node.software && `v${node.software}`];
  return (
    <NodeFrame
      id={node.id}
      look={!node.up ? "lost" : role === "Leader" ? "leader" : "normal"}
      subtitle={details.filter(Boolean).join(" · ")}
      badge={<Badge tone={tone}>{ownReport && tone === "success" ? "Back up" : label}</Badge>}
    >
      {node.up ? (
        <>
          <Tiles tiles={tiles} total={node.held} slots={node.slots} />
          <div className={styles.footer}>
            <Load node={node} />
            <DrainButton node={node} />
          </div>
        </>
      ) : (
        <>
          {ownReport && <LostTiles report={ownReport} />}
          <small>
            Lost <Time ms={node.lost_at_ms} />. It rejoins by itself when it starts again.
          </small>
        </>
      )}
    </NodeFrame>
  );
}

export function LostTiles({ report }: { report: Report }) {
  const tiles = report.executions.map(({ execution, process, became }): Tile => ({
    id: execution,
    process,
    kind: became === "IN_DOUBT" ? "doubt" : "left",
  }));
  return <Tiles tiles={tiles} total={report.moved} />;
}

/** The tiles are left out of the tab order, because the executions page lists the same links. */
export function Tiles({
  tiles,
  total,
  slots = 0,
}: {
  tiles: Tile[];
  total: number;
  slots?: number;
}) {
  const shown = tiles.slice(0, TILES_MAX);
  const free = Math.max(0, Math.min(slots, TILES_MAX) - shown.length);
  const isCut = total > TILES_MAX || (total > 0 && !shown.length);
  return (
    <div className={styles.tiles}>
      {shown.map(({ id, process, kind }) => {
        const name = `${process || id}: ${TILE_KINDS[kind].toLowerCase()}`;
        return (
          <Link
            key={id}
            href={`/executions/${encodeURIComponent(id)}`}
            className={styles.tile}
            data-kind={kind}
            title={name}
            aria-label={name}
            tabIndex={-1}
          />
        );
      })}
      {Array.from({ length: isCut ? 0 : free }, (_, index) => (
        <span key={index} className={styles.tile} data-kind="free" />
      ))}
      {isCut && <small>+{formatCount(total - shown.length)}</small>}
    </div>
  );
}

export function Legend({ hasFailover }: { hasFailover: boolean }) {
  return (
    <div className={styles.legend}>
      <small>Each tile is a worker slot. A node shows up to {TILES_MAX} of its slots.</small>
      {Object.entries(TILE_KINDS)
        .slice(0, hasFailover ? undefined : 2)
        .map(([kind, label]) => (
          <small key={kind}>
            <span className={styles.tile} data-kind={kind} />
            {label}
          </small>
        ))}
      <small>
        <Link href="/executions?state=ASSIGNED">List running executions</Link>
      </small>
    </div>
  );
}
