/** Name the versions of a process by number, date and author. */

import { useRead } from "@/api/queries";
import { useCan } from "@/app/session";
import { formatInstant } from "./format";

/** Return `v3`, or the start of the hash for a version that the cluster does not store. */
export function versionName(version: string, number?: number): string {
  return number ? `v${number}` : version.slice(0, 8);
}

export function useVersions(process: string) {
  const enabled = useCan()({ permission: "process.read", process, anywhere: true }) && !!process;
  const query = useRead("/processes/{process}", { path: { process } }, { enabled });
  const find = (version: string) => query.data?.versions.find((each) => each.version === version);
  const name = (version: string) => versionName(version, find(version)?.version_number);
  function describe(version: string): string {
    const stored = find(version);
    if (!stored) return name(version);
    return `${name(version)} (${formatInstant(stored.put_at_ms)}, ${stored.actor.replace(/^user:/, "")})`;
  }
  return { query, name, describe };
}

export function Version({ process, version }: { process: string; version: string }) {
  return <span title={version}>{useVersions(process).describe(version)}</span>;
}

/** Read a version's files, if there is a version and the user may. */
export function useVersionFiles(process: string, version = "") {
  const enabled = useCan()({ permission: "version.read", process, anywhere: true }) && !!version;
  return useRead(
    "/processes/{process}/versions/{version}",
    { path: { process, version } },
    { enabled, staleTime: "static" },
  );
}
