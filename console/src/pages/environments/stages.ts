import type { Schema } from "@/api/client";

export type Environment = Schema<"EnvironmentShape">;
/** An environment to promote to. The user may be unable to see more of it. */
export type Target = Schema<"PromotionTargetShape">;
export type Deployment = Schema<"DeploymentShape">;

const STAGES = [/^(dev|local|sandbox)/, /^(test|qa|int)/, /^(stag|uat|pre)/, /^(prod|live)/];

/** Order environments as versions usually move through them. Unknown names precede production. */
export function byStage<E extends { environment: string }>(environments: readonly E[]): E[] {
  const stage = ({ environment }: E) => {
    const index = STAGES.findIndex((pattern) => pattern.test(environment));
    return index < 0 ? 2 : index;
  };
  return [...environments].sort((a, b) => stage(a) - stage(b));
}

/** The conditions of a promotion rule. */
export const CONDITIONS: Record<string, { label: string; meaning: string }> = {
  approval: { label: "Approval", meaning: "A second user approves each deployment" },
  tests: { label: "Tests", meaning: "Each new version has test cases, and they pass" },
  lint: { label: "Lint", meaning: "Each new version has no lint warnings" },
  owner: { label: "Owner", meaning: "Each new version names an owner" },
  deployer: { label: "Deployer", meaning: "A deployer approves each change of a designer" },
};

export function ruleOf(environments: Target[], name: string): string[] {
  return environments.find(({ environment }) => environment === name)?.promotion_rule ?? [];
}
