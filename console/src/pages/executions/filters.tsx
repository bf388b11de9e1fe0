/** Filters that live in the URL: a search box, the environment, the process and a time range. */

import { X } from "lucide-react";
import { useEffect, useEffectEvent, useState } from "react";
import { useCan } from "@/app/session";
import { Button, Select, TextField, useUrlState } from "@/ui";
import { EnvironmentFilter } from "@/ui/EnvironmentFilter";
import styles from "./executions.module.css";
import { useProcessChoices } from "./useProcessChoices";

const TYPING_MS = 250;
const HOUR_MS = 3_600_000;
const RANGES = [
  { value: "1h", label: "Last hour", ms: HOUR_MS },
  { value: "24h", label: "Last 24 hours", ms: 24 * HOUR_MS },
  { value: "7d", label: "Last 7 days", ms: 7 * 24 * HOUR_MS },
  { value: "30d", label: "Last 30 days", ms: 30 * 24 * HOUR_MS },
];

export type Scope = Record<"environment" | "process" | "since" | "until", string>;

/** Return the values of `ScopeFilters` as query parameters. */
export function useScope(): Scope {
  const [openedMs] = useState(Date.now);
  const [environment] = useUrlState("environment");
  const [process] = useUrlState("process");
  const [since] = useUrlState("since");
  const [until] = useUrlState("until");
  const range = RANGES.find(({ value }) => value === since);
  return { environment, process, since: range ? String(openedMs - range.ms) : since, until };
}

export function ScopeFilters() {
  const can = useCan();
  const [environment] = useUrlState("environment");
  const [process, setProcess] = useUrlState("process");
  const enabled = can({ permission: "process.list", anywhere: true });
  const { query, searchField, lastOptions } = useProcessChoices({ environment }, enabled);
  const names = query.data?.items.map((item) => item.process) ?? [];
  return (
    <>
      <EnvironmentFilter />
      {searchField}
      <Select
        label="Process"
        value={process}
        onChange={setProcess}
        options={[
          { value: "", label: "All processes" },
          ...[...new Set([...names, process])].filter(Boolean).sort(),
          ...lastOptions,
        ]}
      />
      <TimeFilter />
    </>
  );
}

function TimeFilter() {
  const [since, setSince] = useUrlState("since");
  const [until, setUntil] = useUrlState("until");
  const [isChosen, setChosen] = useState(false);
  const isPreset = !since || RANGES.some(({ value }) => value === since);
  const isCustom = isChosen || !isPreset || until !== "";
  const choose = (value: string) => {
    setChosen(value === "custom");
    setSince(value === "custom" ? "" : value);
    setUntil("");
  };
  return (
    <>
      <Select
        label="Time"
        value={isCustom ? "custom" : since}
        onChange={choose}
        options={[
          { value: "", label: "Any time" },
          ...RANGES,
          { value: "custom", label: "Custom range" },
        ]}
      />
      {isCustom && <InstantField label="From" value={since} onChange={setSince} />}
      {isCustom && <InstantField label="Before" value={until} onChange={setUntil} />}
    </>
  );
}

/** Edit Unix milliseconds as a local date and time. */
function InstantField(props: { label: string; value: string; onChange: (ms: string) => void }) {
  const [text, setText] = useState(() => {
    const instant = new Date(Number(props.value) || NaN);
    const local = new Date(instant.getTime() - instant.getTimezoneOffset() * 60_000);
    return local.toJSON()?.slice(0, 19) ?? "";
  });
  const change = (next: string) => {
    setText(next);
    const ms = Date.parse(next);
    props.onChange(ms > 0 ? String(ms) : "");
  };
  return (
    <TextField label={props.label} type="datetime-local" step={1} value={text} onChange={change} />
  );
}

/** A search box that writes the query parameter `name` when the user pauses typing. */
export function SearchFilter(props: { name: string; label: string; placeholder: string }) {
  const [value, setValue] = useUrlState(props.name);
  const [typed, setTyped] = useState<string>();
  const commit = useEffectEvent((text: string) => {
    setValue(text);
    setTyped(undefined);
  });
  useEffect(() => {
    if (typed === undefined) return;
    const timer = setTimeout(() => commit(typed), TYPING_MS);
    return () => clearTimeout(timer);
  }, [typed]);
  return (
    <div className={styles.search}>
      <TextField
        type="search"
        label={props.label}
        placeholder={props.placeholder}
        maxLength={200}
        value={typed ?? value}
        onChange={setTyped}
      />
    </div>
  );
}

/** Show a filter that only links set, so that it can be removed. */
export function LinkedFilter(props: {
  name: string;
  label: string;
  names?: Record<string, string>;
}) {
  const { name, label, names } = props;
  const [value, setValue] = useUrlState(name);
  if (!value) return null;
  return (
    <Button icon={X} tooltip="Remove this filter" onClick={() => setValue("")}>
      {label}: {names?.[value] ?? value}
    </Button>
  );
}
