import { Link } from "wouter";
import type { Schema } from "@/api/client";
import { ExecutionLink } from "@/pages/executions/cells";
import { isOfTrigger } from "./unreadRows";

/** Link to the execution or the trigger that has stored a dead letter. */
export function Origin({ deadLetter }: { deadLetter: Schema<"DeadLetterHead"> }) {
  const { environment, process, execution } = deadLetter;
  if (!isOfTrigger(deadLetter)) return <ExecutionLink id={execution} />;
  const query = new URLSearchParams({ environment, q: process });
  return <Link href={`/triggers?${query}`}>Trigger of {process}</Link>;
}
