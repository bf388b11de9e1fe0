import { Link } from "wouter";

/** Link to a deployed process, and name its environment. */
export function ProcessLink({ environment, process }: { environment: string; process: string }) {
  const href = `/processes/${encodeURIComponent(environment)}/${encodeURIComponent(process)}`;
  return (
    <span className="truncate">
      <Link href={href}>{process}</Link> <small>{environment}</small>
    </span>
  );
}
