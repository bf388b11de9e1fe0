import { POLLED, useRead } from "@/api/queries";
import { useCan } from "@/app/session";
import type { Deployed } from "@/pages/executions/execution";
import { ErrorText } from "@/pages/failures/Advice";
import { Notice, Time } from "@/ui";
import { plural } from "@/ui/format";
import type { Trigger } from "./triggers";

export function LastDuplicate({ trigger }: { trigger: Trigger }) {
  return (
    <>
      Skipped {plural(trigger.duplicates ?? 0, "duplicate")}, last{" "}
      <Time ms={trigger.last_duplicate_at_ms} />: <ErrorText text={trigger.last_duplicate ?? ""} />
    </>
  );
}

/** Say why an input that a process has received has no execution of its own. */
export function SkippedInput({ environment, process }: Deployed) {
  const mayList = useCan()({ permission: "trigger.list", anywhere: true });
  const options = { enabled: mayList && process !== "", ...POLLED };
  const triggers = useRead("/triggers", { query: { environment, process } }, options).data?.items;
  return triggers
    ?.filter(({ duplicates }) => duplicates)
    .map((trigger) => (
      <Notice
        key={trigger.environment}
        title={`Input that arrived again has started no execution in ${trigger.environment}`}
      >
        <LastDuplicate trigger={trigger} />
      </Notice>
    ));
}
