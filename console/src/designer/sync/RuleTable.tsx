import { Settings2 } from "lucide-react";
import { useState } from "react";
import type { KeyPath } from "@/process/document";
import { withValue } from "@/process/edit";
import { Button, DataTable, Dialog, IconButton, Select } from "@/ui";
import type { FieldSchema } from "../forms/components";
import { NameInput } from "./NameInput";
import { asFields, shownName, writtenAs } from "./rules";
import type { Rule } from "./rules";
import { Settings } from "./Settings";

const OF_TARGET: FieldSchema = { "x-kind": "expression", "x-of-response": true };
const DETAILS: Record<string, FieldSchema> = {
  values: {
    label: "Translate values",
    additionalProperties: { type: ["string", "integer"] },
    description: "Each value of the source, with the value that it has in the target.",
  },
  read: { ...OF_TARGET, label: "Read from the target as" },
  back: {
    ...OF_TARGET,
    label: "Value to copy back",
    description: "Computes the source’s value from the target’s record.",
  },
  to: { type: "string", label: "Source field to copy back to" },
  normalized: { type: "boolean", label: "The application may reformat this value" },
};

interface Props {
  rules: readonly Rule[];
  recordNames: readonly string[];
  /** The owner of a field that names none: `source`, `target` or `both`. */
  owner: string;
  path: KeyPath;
  onChange: (rules: Rule[]) => void;
}

/** List the mapped fields, each with its part in the match, its owner and its reference. */
export function RuleTable({ rules, recordNames, owner, path, onChange }: Props) {
  const [openName, setOpenName] = useState<string>();
  const open = rules.find(({ name }) => name === openName);
  const shown = (rule: Rule) => shownName(rule, rules);
  const replace = (old: Rule, rule: Rule) => onChange(rules.with(rules.indexOf(old), rule));
  const set = (rule: Rule, below: KeyPath, value: unknown) =>
    replace(rule, { ...rule, settings: asFields(withValue(rule.settings, below, value)) });
  const choice = (header: string, key: string, labels: Record<string, string>) => ({
    header,
    cell: (rule: Rule) => {
      const value = String(rule.settings[key] ?? "");
      const values = [...new Set([...Object.keys(labels), value])];
      return (
        <Select
          hideLabel
          label={`${header}: ${shown(rule)}`}
          value={value}
          options={values.map((each) => ({ value: each, label: labels[each] ?? each }))}
          onChange={(next) => set(rule, [key], next || undefined)}
        />
      );
    },
  });
  return (
    <>
      <DataTable
        label="Fields"
        // A row keeps its place when it moves between `match` and `fields`.
        rows={rules.toSorted((a, b) => shown(a).localeCompare(shown(b)))}
        rowKey={shown}
        empty={null}
        columns={[
          { header: "Source", cell: (rule) => <code>{String(rule.settings.from ?? "")}</code> },
          { header: "Target", cell: (rule) => <code>{shown(rule)}</code> },
          {
            header: "Match",
            cell: (rule) => (
              <input
                type="checkbox"
                aria-label={`Match by ${shown(rule)}`}
                checked={rule.lists.includes("match")}
                onChange={({ target }) =>
                  replace(rule, { ...rule, lists: [target.checked ? "match" : "fields"] })
                }
              />
            ),
          },
          {
            header: "Written as",
            cell: (rule) => (
              <NameInput
                hideLabel
                label={`Written as: ${shown(rule)}`}
                name={rule.name}
                taken={rules.map(({ name }) => name)}
                onRename={(name) => replace(rule, writtenAs(rule, name))}
              />
            ),
          },
          choice("Owner", "owner", {
            "": owner === "both" ? "Both sides" : `Default (${owner})`,
            source: "Source",
            target: "Target",
          }),
          choice("Refers to", "ref", {
            "": "Nothing",
            ...Object.fromEntries(recordNames.map((name) => [name, name])),
          }),
          {
            header: "Actions",
            kind: "actions",
            cell: (rule) => (
              <IconButton
                small
                icon={Settings2}
                label={`More settings of ${shown(rule)}`}
                onClick={() => setOpenName(rule.name)}
              />
            ),
          },
        ]}
      />
      {open && (
        <Dialog
          title={`Field ${open.name}`}
          isUnsaved={false}
          onClose={() => setOpenName(undefined)}
        >
          <Settings
            fields={DETAILS}
            path={[...path, open.lists[0]!, open.name]}
            value={open.settings}
            onChange={(below, value) => set(open, below, value)}
          />
          <div className="row end">
            <Button onClick={() => setOpenName(undefined)}>Done</Button>
          </div>
        </Dialog>
      )}
    </>
  );
}
