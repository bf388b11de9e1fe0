import { useState } from "react";
import { useRead } from "@/api/queries";
import { Dialog, Loaded, Select } from "@/ui";
import { useVersions } from "@/ui/Version";
import { Review } from "./review/Review";
import type { Deployment } from "./stages";

interface DiffProps {
  process: string;
  from?: string;
  to: string;
  /** The environment whose existing connections and tables are not shown as new. */
  target?: string;
}

export function VersionDiff({ process, from, to, target }: DiffProps) {
  const query = useRead(
    "/processes/{process}/diff",
    { path: { process }, query: { from, to, target } },
    { staleTime: target ? 0 : "static", refetchInterval: false },
  );
  return (
    <Loaded query={query}>
      {({ diff }) => (
        <Review
          diff={diff}
          replaced={[{ process, version: from ?? "" }]}
          empty="Both sides are the same version."
        />
      )}
    </Loaded>
  );
}

interface Props {
  process: string;
  /** The process's deployments, from development to production. */
  active: Deployment[];
  onClose: () => void;
}

export function CompareDialog({ process, active, onClose }: Props) {
  const [to, setTo] = useState(active[0]?.version ?? "");
  const [from, setFrom] = useState(
    active.findLast(({ version }) => version !== to)?.version ?? (active[0]?.replaced || to),
  );
  const { query, describe } = useVersions(process);
  const options = (query.data?.versions ?? [])
    .toSorted((a, b) => b.put_at_ms - a.put_at_ms)
    .map(({ version }) => {
      const names = active.flatMap((each) => (each.version === version ? each.environment : []));
      const note = names.length ? ` · active in ${names.join(", ")}` : "";
      return { value: version, label: describe(version) + note };
    });
  return (
    <Dialog
      isUnsaved={false}
      title={`Compare versions of ${process}`}
      size="wide"
      onClose={onClose}
    >
      <Loaded query={query}>
        {() => (
          <div className="columns">
            <Select label="From" value={from} onChange={setFrom} options={options} />
            <Select label="To" value={to} onChange={setTo} options={options} />
          </div>
        )}
      </Loaded>
      <VersionDiff {...{ process, from, to }} />
    </Dialog>
  );
}
