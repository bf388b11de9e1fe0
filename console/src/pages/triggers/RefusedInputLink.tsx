import { Link } from "wouter";
import { useCan } from "@/app/session";
import { needs } from "@/pages/executions/execution";
import type { Deployed } from "@/pages/executions/execution";
import { isUnread } from "@/pages/failures/unreadRows";

/** Lead from a trigger's refusal to its dead letters, if the refusal with this code has any. */
export function RefusedInputLink({ code = "", ...deployed }: Deployed & { code?: string }) {
  const { environment, process } = deployed;
  const mayList = useCan()(needs("deadletter.list", deployed));
  if (!mayList || !isUnread({ error_code: code })) return null;
  const query = { tab: "dead-letters", environment, process, error_code: code };
  return <Link href={`/failures?${new URLSearchParams(query)}`}>Correct it or read it again</Link>;
}
