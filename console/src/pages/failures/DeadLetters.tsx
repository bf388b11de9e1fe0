import { useCan, useShares } from "@/app/session";
import { LinkedFilter, ScopeFilters, SearchFilter, useScope } from "@/pages/executions/filters";
import { Select, useUrlState } from "@/ui";
import { DeadLetterTable } from "./DeadLetterTable";

const STATES = [
  { value: "open", label: "Open" },
  { value: "redriven", label: "Sent again" },
  { value: "discarded", label: "Discarded" },
  { value: "all", label: "All states" },
];

export function DeadLetters() {
  const scope = useScope();
  const can = useCan();
  const readsPayloads =
    useShares()("business_keys") && can({ permission: "payload.read", ...scope, anywhere: true });
  const [state, setState] = useUrlState("state", "open");
  const [key] = useUrlState("key");
  const [code] = useUrlState("error_code");
  const [execution] = useUrlState("execution");
  const filter = {
    ...scope,
    key: readsPayloads ? key.trim() : "",
    error_code: code.trim(),
    execution,
  };
  return (
    <>
      <div className="filters" role="search">
        {readsPayloads && (
          <SearchFilter name="key" label="Key" placeholder="Exact business or concurrency key" />
        )}
        <SearchFilter name="error_code" label="Error code" placeholder="Such as http_422" />
        <Select label="State" value={state} onChange={setState} options={STATES} />
        <ScopeFilters />
        <LinkedFilter name="execution" label="Execution" />
      </div>
      <DeadLetterTable filter={filter} state={state === "all" ? "" : state} />
    </>
  );
}
