import { Plus, RefreshCw, X } from "lucide-react";
import { Combo } from "@/designer/forms/Combo";
import { Prose } from "@/designer/forms/Hint";
import { Badge, Button, Card, Checkbox, DataTable, IconButton, Loading, Notice } from "@/ui";
import { Select, TextField } from "@/ui";
import { isConfirmed, withRow, withSamePercent } from "./pairs";
import type { Entry, Row } from "./pairs";
import type { Pairs } from "./usePairs";

const ROLES = ["shop", "erp"] as const;

function describe({ value, label, percent }: Entry): string {
  const details = [label, percent !== undefined && `${percent}%`].filter(Boolean).join(", ");
  return details ? `${value} (${details})` : value;
}

const entryOf = ({ lists }: Pairs, role: (typeof ROLES)[number], row: Row) =>
  lists[role].data?.entries.find(({ value }) => value === row[role]);

function ShopCell({ state, row }: { state: Pairs; row: Row }) {
  if (row.typedAt === undefined) {
    return (
      <>
        {row.shop} <small>{entryOf(state, "shop", row)?.label}</small>
      </>
    );
  }
  return (
    <TextField
      hideLabel
      label={`${state.shop.title} ${state.noun} in added row ${row.typedAt + 1}`}
      placeholder={state.shop.tables[state.table]?.example}
      spellCheck={false}
      value={row.shop}
      onChange={(value) => state.edit(withRow(state.edits, row, [value, row.erp]))}
    />
  );
}

function ErpCell({ state, row }: { state: Pairs; row: Row }) {
  const { entries = [], isComplete } = state.lists.erp.data ?? {};
  const field = {
    label: `${row.shop.trim() || "Added row"} in ${state.erp.title}`,
    value: row.erp,
    onChange: (value: string) => state.edit(withRow(state.edits, row, [row.shop, value])),
  };
  if (!isComplete) {
    const placeholder = state.erp.tables[state.table]?.example;
    return <Combo {...{ ...field, placeholder }} options={entries.map(({ value }) => value)} />;
  }
  const ranked = new Set([...withSamePercent(entryOf(state, "shop", row), entries), ...entries]);
  const unlisted = row.erp && !entryOf(state, "erp", row) ? [row.erp] : [];
  const options = [...ranked].map((entry) => ({ value: entry.value, label: describe(entry) }));
  return (
    <Select
      {...field}
      hideLabel
      options={[{ value: "", label: "Choose…" }, ...unlisted, ...options]}
    />
  );
}

function Status({ state, row }: { state: Pairs; row: Row }) {
  const [own, other] = ROLES.map((role) => entryOf(state, role, row));
  const { entries = [], isComplete } = state.lists.erp.data ?? {};
  if (row.isProposed) return <Badge tone="accent">Proposed: same percentage</Badge>;
  if (!row.erp.trim() || !row.shop.trim()) {
    const count = withSamePercent(own, entries).length;
    return (
      <Badge tone="warning">{count > 1 ? `${count} have this percentage` : "Not paired"}</Badge>
    );
  }
  if (isComplete && !other) return <Badge tone="danger">Not in {state.erp.title}</Badge>;
  const differs = own?.percent !== undefined && (other?.percent ?? own.percent) !== own.percent;
  return differs && <Badge tone="danger">The percentages differ</Badge>;
}

/** Show how the shop's values correspond to the ERP's, and have the user confirm that. */
export function PairsCard({ state }: { state: Pairs }) {
  const { table, title, noun, lists, edits, edit, rows, pairs, isReading } = state;
  const listed = ROLES.filter((role) => state[role].tables[table]?.listing);
  const actions = listed.length > 0 && (
    <Button
      small
      icon={RefreshCw}
      busy={isReading}
      onClick={() => listed.forEach((role) => void lists[role].refetch())}
    >
      Read again
    </Button>
  );
  const remove = ({ typedAt }: Row) =>
    typedAt !== undefined && (
      <IconButton
        small
        icon={X}
        label={`Remove added row ${typedAt + 1}`}
        busy={false}
        onClick={() => edit({ ...edits, typed: edits.typed.toSpliced(typedAt, 1) })}
      />
    );
  return (
    <Card {...{ title, actions }}>
      <div className="stack" role="group" aria-label={`${title} to confirm`}>
        <div>
          {ROLES.map((role) => (
            <p key={role} className="muted">
              {state[role].title}: <Prose text={state[role].tables[table]?.description ?? ""} />
            </p>
          ))}
        </div>
        {listed.map((role) => {
          const { error, data } = lists[role];
          const problem = error ? "could not be read" : data?.isComplete === false && "is too long";
          return (
            problem && (
              <Notice
                key={role}
                tone="warning"
                title={`The list of ${state[role].title} ${problem}`}
              >
                <p>Type the values that are missing here.</p>
                {error && <Prose text={error.message} />}
              </Notice>
            )
          );
        })}
        {listed.some((role) => lists[role].isLoading) ? (
          <Loading />
        ) : (
          <>
            <DataTable
              label={title}
              rows={rows}
              rowKey={({ shop, typedAt }) => JSON.stringify(typedAt ?? shop)}
              empty={<p>Add a row for each {noun} that your orders use.</p>}
              columns={[
                { header: state.shop.title, cell: (row) => <ShopCell {...{ state, row }} /> },
                { header: state.erp.title, cell: (row) => <ErpCell {...{ state, row }} /> },
                { header: "Status", cell: (row) => <Status {...{ state, row }} /> },
                { header: "Actions", kind: "actions", cell: remove },
              ]}
            />
            <div className="row spread">
              <Button
                small
                icon={Plus}
                onClick={() => edit({ ...edits, typed: [...edits.typed, ["", ""]] })}
              >
                Add a {noun}
              </Button>
              <Checkbox
                label={`I have checked the ${title.toLowerCase()}`}
                checked={isConfirmed(edits, pairs)}
                onChange={(checked) => edit({ ...edits, confirmed: checked ? pairs : undefined })}
              />
            </div>
            <small>
              An order whose {noun} is not paired fails, until you add it and repair the order.
            </small>
          </>
        )}
      </div>
    </Card>
  );
}
