import { useState } from "react";
import { request } from "@/api/client";
import { describeMissing } from "@/api/permissions";
import { useCan } from "@/app/session";
import { usePromotionPlan } from "@/pages/design/deploy/usePromotionPlan";
import { Checkbox, Dialog, Notice, Select } from "@/ui";
import { useVersions } from "@/ui/Version";
import { VersionDiff } from "../CompareDialog";
import { DeployDialog } from "../DeployDialog";
import type { Deployment } from "../stages";
import { explainRefusal } from "./needs";
import { TargetConnections } from "./TargetConnections";
import type { Choice } from "./targets";

interface Props {
  source: Deployment;
  /** The process's deployments in all environments. */
  active: Deployment[];
  choices: Choice[];
  onClose: () => void;
}

export function PromoteDialog({ source, active, choices, onClose }: Props) {
  const { process, version } = source;
  const can = useCan();
  const versions = useVersions(process);
  const activeIn = (name: string) => active.find((each) => each.environment === name);
  const [chosen, choose] = useState("");
  const choice = choices.find(({ environment }) => environment === chosen) ?? choices[0];
  const target = choice?.environment;
  const [switches, setSwitches] = useState(new Map<string, boolean>());
  const plan = usePromotionPlan(source, target, target && activeIn(target)?.version);
  const title = `Promote ${process} from ${source.environment}`;
  if (!choice || !target) {
    return (
      <Dialog title={title} onClose={onClose}>
        <p>There is no environment to which you can promote this version.</p>
      </Dialog>
    );
  }
  const current = activeIn(target);
  const replaced = current?.version;
  const { isRequest } = choice;
  const rule = isRequest ? [...choice.promotion_rule, "approval"] : choice.promotion_rule;
  const isVisible = can({ permission: "process.list", environment: target, process });
  const isOff = source.has_trigger && !(isVisible ? current?.trigger_on : plan.isTriggerOn);
  const switchNeed = {
    permission: "process.apply",
    environment: isRequest ? source.environment : target,
    process,
  };
  const asksTrigger = isOff && can(switchNeed);
  // A trigger that was left off in the target stays off unless the user chooses otherwise.
  const switchesOn =
    switches.get(target) ??
    (source.trigger_on && (isVisible ? !current?.has_trigger : !plan.replaces));
  return (
    <DeployDialog
      environment={isVisible ? target : undefined}
      title={title}
      label="Promote"
      rule={plan.hasTests ? rule.filter((each) => each !== "tests") : rule}
      isBlocked={plan.isBlocked}
      clearsErrorOnEdit
      onClose={onClose}
      change={isRequest ? undefined : plan.change}
      run={(reason, files, acceptance) =>
        request("post", "/processes/{process}/promote", {
          path: { process },
          body: {
            from_environment: source.environment,
            environment: target,
            version,
            instead_of: replaced,
            trigger_on: asksTrigger ? switchesOn : undefined,
            reason,
            files,
            ...plan.body,
            ...acceptance,
          },
        })
          .then(plan.withoutShownWarnings)
          .catch((error) => Promise.reject(explainRefusal(error, target, isRequest)))
      }
      done={({ has_trigger, trigger_on }) =>
        isRequest
          ? `${target} already runs this version of ${process}.`
          : `Promoted ${process} to ${target}.${has_trigger ? ` Its trigger is ${trigger_on ? "on" : "off"}.` : ""}`
      }
    >
      <Select
        label="Target environment"
        hint={
          !isVisible
            ? `The request is for ${versions.describe(version)}. Your roles do not show what runs in ${target}.`
            : replaced
              ? `${versions.describe(version)} replaces ${versions.describe(replaced)}. If either environment changes first, nothing is deployed.`
              : `${process} is not deployed there yet. It starts with ${versions.describe(version)}.`
        }
        value={target}
        onChange={choose}
        options={choices.map(({ environment }) => environment)}
      />
      {(!isRequest || can({ permission: "process.apply", environment: target })) && (
        <TargetConnections
          key={target}
          {...{ source, target }}
          needsApproval={rule.includes("approval")}
        />
      )}
      {asksTrigger && (
        <div className="field">
          <Checkbox
            label={`Switch the trigger on in ${target}`}
            checked={switchesOn}
            onChange={(isOn) => setSwitches(new Map(switches).set(target, isOn))}
          />
          <small data-tone={switchesOn ? undefined : "warning"}>
            {switchesOn
              ? `The process starts to take work in ${target} as soon as it is deployed.`
              : `The trigger stays off, so nothing starts by itself in ${target}.`}
          </small>
        </div>
      )}
      {isOff && !asksTrigger && (
        <Notice tone="warning">
          The trigger stays off, unless the settings of {target} switch it on.{" "}
          {describeMissing(switchNeed)}
        </Notice>
      )}
      {plan.notice}
      {isVisible && <VersionDiff process={process} from={replaced} to={version} target={target} />}
    </DeployDialog>
  );
}
