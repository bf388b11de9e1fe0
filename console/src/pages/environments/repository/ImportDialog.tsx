import { useMutation, useQuery } from "@tanstack/react-query";
import { FileArchive, FolderOpen } from "lucide-react";
import { useMemo, useRef, useState } from "react";
import { ApiError, request } from "@/api/client";
import { reportOf, useMerge } from "@/pages/design/deploy/useMerge";
import type { Acceptance } from "@/pages/design/replay/useAcceptance";
import { Button, CancelButton, Checkbox, Dialog, Loading, Notice, Select } from "@/ui";
import { plural } from "@/ui/format";
import { DeployDialog } from "../DeployDialog";
import { byStage } from "../stages";
import { environmentsOf, filesFor, readFolder, readZip } from "./archive";
import type { Repository } from "./archive";
import { ImportPlan } from "./ImportPlan";

/** Choose a repository, review its plan, and apply it. */
export default function ImportDialog({ onClose }: { onClose: () => void }) {
  const zipInput = useRef<HTMLInputElement>(null);
  const folderInput = useRef<HTMLInputElement>(null);
  const read = useMutation({
    mutationFn: (files: File[]) =>
      files[0]!.webkitRelativePath ? readFolder(files) : readZip(files[0]!),
  });
  if (read.data) return <Review repository={read.data} onClose={onClose} />;

  function onChange({ target }: { target: HTMLInputElement }) {
    if (target.files?.length) read.mutate([...target.files]);
    target.value = "";
  }

  const [first] = read.variables ?? [];
  return (
    <Dialog title="Import an environment" onClose={onClose}>
      <p>
        Choose an exported zip file, or a repository folder with <code>processes/</code> and{" "}
        <code>environments/</code>. You review the plan before anything changes.
      </p>
      <input ref={zipInput} type="file" accept=".zip" hidden onChange={onChange} />
      <input
        ref={folderInput}
        type="file"
        hidden
        onChange={onChange}
        {...{ webkitdirectory: "" }}
      />
      {read.error && (
        <Notice
          tone="danger"
          title={`${first?.webkitRelativePath.split("/")[0] || first?.name} cannot be imported`}
        >
          {read.error.message}
        </Notice>
      )}
      <div className="row end">
        <CancelButton />
        <Button icon={FolderOpen} onClick={() => folderInput.current?.click()}>
          Choose folder
        </Button>
        <Button
          variant="primary"
          icon={FileArchive}
          busy={read.isPending}
          onClick={() => zipInput.current?.click()}
        >
          Choose zip file
        </Button>
      </div>
    </Dialog>
  );
}

function Review({ repository, onClose }: { repository: Repository; onClose: () => void }) {
  const names = byStage(environmentsOf(repository).map((environment) => ({ environment }))).map(
    (each) => each.environment,
  );
  const [environment, setEnvironment] = useState(names[0]!);
  const [accepted, setAccepted] = useState<string>();
  const files = useMemo(() => filesFor(repository, environment), [repository, environment]);
  const merge = useMerge(environment);
  const body = { files, ...merge.body };
  const planning = useQuery({
    queryKey: ["import plan", environment, merge.body],
    queryFn: ({ signal }) =>
      request("post", "/apply/plan", { query: { environment }, body, signal }),
    refetchOnWindowFocus: false,
    refetchInterval: false,
    gcTime: 0,
  });
  const plan = planning.error ? undefined : planning.data;
  const drift = plan?.drift ?? [];
  // Consent covers only the drift that was shown.
  const shown = JSON.stringify([environment, drift]);
  const isAccepted = drift.length > 0 && accepted === shown;

  async function apply(reason: string, _tests: unknown, acceptance: Acceptance) {
    if (JSON.stringify([environment, (await planning.refetch()).data?.drift]) !== shown) {
      throw new Error("The environment has changed in the meantime. Review the plan again.");
    }
    await request("post", "/apply", {
      query: { environment },
      body: { ...body, ...acceptance },
      reason,
    });
    return { warnings: [] }; // The plan has already shown them.
  }

  return (
    <DeployDialog
      environment={environment}
      title={`Import into ${environment}`}
      label="Apply"
      done={`The files are applied to ${environment}.`}
      rule={plan?.needs_approval ? ["approval"] : []}
      isBlocked={
        !plan?.changes ||
        !!plan.conflicts?.length ||
        planning.isFetching ||
        (drift.length > 0 && !isAccepted)
      }
      change={
        plan && {
          candidate: { environment, ...body, repository: true },
          subjects: plan.processes
            .filter(
              ({ version, active_version: active }) =>
                active && (version !== active || plan.settings.length),
            )
            .map(({ process }) => ({ process })),
        }
      }
      run={apply}
      onClose={onClose}
    >
      {names.length > 1 && (
        <Select label="Environment" value={environment} onChange={setEnvironment} options={names} />
      )}
      {planning.isPending && <Loading />}
      {planning.error && (
        <Notice
          tone="danger"
          title={planning.error instanceof ApiError ? "These files cannot be applied" : undefined}
        >
          {planning.error.message}
        </Notice>
      )}
      {merge.show(plan ?? reportOf(planning.error))}
      {plan && <ImportPlan plan={plan} />}
      {drift.length > 0 && (
        <Checkbox
          label={`Replace ${plural(drift.length, "change")} made in the console`}
          checked={isAccepted}
          onChange={(checked) => setAccepted(checked ? shown : undefined)}
        />
      )}
    </DeployDialog>
  );
}
