import type { Need } from "@/api/permissions";
import { byStage } from "../stages";
import type { Deployment, Target } from "../stages";

export interface Choice extends Target {
  /** Whether the user may only request the promotion. */
  isRequest: boolean;
  /** Whether the environment follows the source on the way to production. */
  isLater: boolean;
}

interface Known {
  visible: (Target & { needs_approval?: boolean })[];
  /** The environments that accept the user's requests, including those that are not visible. */
  accepting: Target[];
  active: Deployment[];
  can: (need: Need) => boolean;
}

/** List where a user may send a version that is not known to run there, later stages first. */
export function promotionChoices(source: Deployment, known: Known): Choice[] {
  const { visible, accepting, active, can } = known;
  const { process, version } = source;
  const all = byStage([
    ...new Map([...visible, ...accepting].map((each) => [each.environment, each])).values(),
  ]);
  const position = all.findIndex(({ environment }) => environment === source.environment);
  const mayAsk = can({ permission: "promotion.request", environment: source.environment, process });
  const choices = all.flatMap((target, index) => {
    const { environment } = target;
    if (active.some((each) => each.environment === environment && each.version === version))
      return [];
    const may = (permission: string) => can({ permission, environment, process });
    const needsApproval = visible.find((each) => each.environment === environment)?.needs_approval;
    const isRequest = !may("process.promote") && !(may("process.apply") && needsApproval === false);
    if (isRequest && !(mayAsk && accepting.some((each) => each.environment === environment)))
      return [];
    return { ...target, isRequest, isLater: index > position };
  });
  return choices.toSorted((a, b) => Number(b.isLater) - Number(a.isLater));
}
