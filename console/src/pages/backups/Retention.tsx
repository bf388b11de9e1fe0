import { useRead } from "@/api/queries";
import { Card, DataTable, Loaded, Notice } from "@/ui";
import { formatBytes, formatCount, formatDuration } from "@/ui/format";
import { Gauge } from "@/ui/Gauge";

const CLASSES: Record<string, string> = {
  completed_documents: "Inputs and results of completed executions",
  failed_documents: "Inputs and results of failed and cancelled executions",
  timelines: "Timelines",
  history: "Execution history",
  live_documents: "Documents in use",
  dead_letters: "Dead letters",
  referenced_documents: "Document store: in use",
  pinned_documents: "Document store: unused, awaiting deletion",
};
const PRESSURE: Record<string, string> = {
  purge_early: "Data is purged before its retention period ends.",
  no_documents: "Submissions with large documents are refused.",
  no_submissions: "All submissions are refused.",
};

export function Retention() {
  return (
    <Loaded query={useRead("/retention")}>
      {({ level, fullest_node, classes, never_purged, document_store, disks }) => (
        <>
          {level !== "roomy" && (
            <Notice tone="danger" title={`The disk of ${fullest_node} is nearly full`}>
              {PRESSURE[level]} Free space, or shorten the retention periods.
            </Notice>
          )}
          <Card title="Retention" flush>
            <DataTable
              label="Retention by kind of data"
              rows={[...classes, ...never_purged, ...document_store]}
              rowKey={(row) => row.class}
              empty={null}
              columns={[
                { header: "Data", cell: (row) => CLASSES[row.class] ?? row.class },
                {
                  header: "Kept for",
                  cell: (row) => (row.kept_ms ? formatDuration(row.kept_ms) : "As long as needed"),
                },
                { header: "Rows", kind: "number", cell: (row) => formatCount(row.rows) },
                { header: "Size", kind: "number", cell: (row) => formatBytes(row.bytes) },
                {
                  header: "Size limit",
                  kind: "number",
                  cell: (row) => (row.bytes_max ? formatBytes(row.bytes_max) : "–"),
                },
              ]}
            />
          </Card>
          <Card title="Disk usage">
            {disks.map(({ node, used_percent, available_bytes, total_bytes }) => (
              <Gauge
                key={node}
                label={node}
                text={`${formatBytes(available_bytes)} free of ${formatBytes(total_bytes)}`}
                share={used_percent / 100}
              />
            ))}
            <small>
              The leader knows every node's disk, and other nodes only their own.{" "}
              <code>molecule retention show</code> lists all of them.
            </small>
          </Card>
        </>
      )}
    </Loaded>
  );
}
