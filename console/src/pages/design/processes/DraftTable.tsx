import { Link } from "wouter";
import type { Schema } from "@/api/client";
import { Badge, DataTable, Time } from "@/ui";
import { Subject } from "@/ui/Subject";
import type { Deployment } from "./status";

type Draft = Schema<"DraftHead">;

function Basis({ draft, deployed }: { draft: Draft; deployed: readonly Deployment[] }) {
  const active = deployed.find(
    (each) => each.environment === draft.environment && each.process === draft.process,
  );
  if (!active) return <Badge tone="accent">New process</Badge>;
  if (active.version === draft.base_version) return <Badge>Active version</Badge>;
  return <Badge tone="warning">Another version</Badge>;
}

export function DraftTable(props: { drafts: readonly Draft[]; deployed: readonly Deployment[] }) {
  return (
    <DataTable
      label="Drafts"
      rows={props.drafts}
      rowKey={(row) => row.id}
      empty={null}
      columns={[
        { header: "Draft", cell: (row) => <Link href={`/drafts/${row.id}`}>{row.process}</Link> },
        { header: "Environment", cell: (row) => row.environment },
        { header: "Based on", cell: (row) => <Basis draft={row} deployed={props.deployed} /> },
        { header: "Saved by", cell: (row) => <Subject name={row.saved_by} /> },
        { header: "Saved", cell: (row) => <Time ms={row.saved_at_ms} /> },
      ]}
    />
  );
}
