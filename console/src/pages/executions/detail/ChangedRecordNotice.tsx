import { isWithheld } from "@/api/site";
import { ErrorText } from "@/pages/failures/Advice";
import { Notice } from "@/ui";
import type { Execution } from "../execution";
import { useWhy } from "./reads";

const LEFT_OUT = /step (\S+) left out a request that differs/;

/** Warn that a record which was sent earlier has arrived with other values, and was not sent. */
export function ChangedRecordNotice({ execution }: { execution: Execution }) {
  const why = useWhy(execution, execution.state === "COMPLETED");
  const ended = why.data?.answers.find(({ question }) => question === "ended");
  const step = LEFT_OUT.exec(ended?.text ?? "")?.[1];
  if (!step) return null;
  const detail = /the record with .*/.exec(ended?.facts.detail ?? "")?.[0];
  return (
    <Notice tone="warning" title={`${step} did not send a record that has changed`}>
      {detail && !isWithheld(detail) && (
        <p>
          <ErrorText text={detail} execution={execution.id} />
        </p>
      )}
      <p>The target still has the values that were sent first. Correct the record there.</p>
    </Notice>
  );
}
