import { useState } from "react";
import { request } from "@/api/client";
import { describeMissing } from "@/api/permissions";
import { useCan } from "@/app/session";
import { Dialog, Select } from "@/ui";
import { formatInstant } from "@/ui/format";
import { VersionDiff } from "./CompareDialog";
import { DeployDialog } from "./DeployDialog";
import { shortVersion } from "./stages";
import type { Deployment, Environment } from "./stages";

interface Props {
  environments: Environment[];
  onClose: () => void;
}

function ruleOf(environments: Environment[], name: string): string[] {
  return environments.find(({ environment }) => environment === name)?.promotion_rule ?? [];
}

export function PromoteDialog(props: Props & { source: Deployment; active: Deployment[] }) {
  const { source, active, environments, onClose } = props;
  const { process, version } = source;
  const can = useCan();
  const versionIn = (name: string) => active.find((each) => each.environment === name)?.version;
  const need = (environment?: string) => ({ permission: "process.promote", environment, process });
  const names = environments.map(({ environment }) => environment);
  const position = names.indexOf(source.environment);
  const candidates = [...names.slice(position), ...names.slice(0, position)].filter(
    (name) => versionIn(name) !== version,
  );
  const targets = candidates.filter((name) => can(need(name)));
  const [target, setTarget] = useState(targets[0]);
  const title = `Promote ${process} from ${source.environment}`;
  if (!target) {
    return (
      <Dialog title={title} onClose={onClose}>
        <p>{describeMissing(need(candidates[0]))}</p>
      </Dialog>
    );
  }
  const replaced = versionIn(target);
  return (
    <DeployDialog
      title={title}
      label="Promote"
      done={`Promoted ${process} to ${target}.`}
      rule={ruleOf(environments, target)}
      onClose={onClose}
      run={(reason, files) =>
        request("post", "/processes/{process}/promote", {
          path: { process },
          body: {
            from_environment: source.environment,
            environment: target,
            version,
            instead_of: replaced,
            reason,
            files,
          },
        })
      }
    >
      <Select
        label="Target environment"
        hint={
          replaced
            ? `Version ${shortVersion(version)} replaces ${shortVersion(replaced)}. If either environment changes first, nothing is deployed.`
            : `${process} is not deployed there yet.`
        }
        value={target}
        onChange={setTarget}
        options={targets}
      />
      <VersionDiff process={process} from={replaced} to={version} />
    </DeployDialog>
  );
}

export function RollbackDialog(props: Props & { deployment: Deployment }) {
  const { process, environment, former, version: active } = props.deployment;
  const [version, setVersion] = useState(former[0]?.version ?? "");
  return (
    <DeployDialog
      title={`Roll back ${process} in ${environment}`}
      label="Roll back"
      done={`Rolled back ${process} in ${environment} to ${shortVersion(version)}.`}
      rule={ruleOf(props.environments, environment)}
      maySkipRule
      onClose={props.onClose}
      run={(reason, files) =>
        request("post", "/processes/{process}/rollback", {
          path: { process },
          body: { environment, version, instead_of: active, reason, files },
        })
      }
    >
      <Select
        label="Earlier version"
        hint={`This version replaces ${shortVersion(active)} for new executions.`}
        value={version}
        onChange={setVersion}
        options={former.map((each) => ({
          value: each.version,
          label: `${shortVersion(each.version)} · deployed ${formatInstant(each.activated_at_ms)}`,
        }))}
      />
      <VersionDiff process={process} from={active} to={version} />
    </DeployDialog>
  );
}
