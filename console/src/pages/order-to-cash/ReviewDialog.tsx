import { useQuery } from "@tanstack/react-query";
import { useState } from "react";
import { request } from "@/api/client";
import type { Schema } from "@/api/client";
import { environmentPath } from "@/pages/design/files";
import type { Files } from "@/pages/design/files";
import { DeployDialog } from "@/pages/environments/DeployDialog";
import { ImportPlan } from "@/pages/environments/repository/ImportPlan";
import { setValue } from "@/process/edit";
import { Checkbox, Loaded, Notice } from "@/ui";
import { formatList } from "@/ui/format";
import { withSide } from "./sides";
import type { Side } from "./sides";

interface Props {
  shop: Side;
  erp: Side;
  choices: Schema<"TemplateBody">;
  processes: readonly string[];
  deployed: Files;
  onDeployed: () => void;
  onClose: () => void;
}

function OverwriteNotice({ shop, erp }: Pick<Props, "shop" | "erp">) {
  return (
    <Notice tone="warning" title={`The first run overwrites the prices and stock in ${shop.title}`}>
      Every SKU that both applications have gets the price and the stock of {erp.title}. Start with
      copies of both.
    </Notice>
  );
}

async function filesOf({ shop, erp, choices, deployed }: Props): Promise<Files> {
  const { files } = await request("post", "/templates/order-to-cash", { body: choices });
  const path = environmentPath(choices.environment);
  const taken = Object.keys(files).filter(
    (each) => each !== path && (deployed[each] ?? files[each]) !== files[each],
  );
  if (taken.length) {
    throw new Error(
      `Other processes in ${choices.environment} have their own ${formatList(taken)}. Rename that there, or start again in another environment.`,
    );
  }
  // The dialog switches the triggers.
  const settings = setValue(files[path]!, ["triggers"], undefined);
  return withSide(await withSide({ ...files, [path]: settings }, shop), erp);
}

/** Show the plan, and deploy the template's processes together, beside those of the environment. */
export function ReviewDialog(props: Props) {
  const { shop, erp, choices, onClose } = props;
  const { environment } = choices;
  const [triggerOn, setTriggerOn] = useState(true);
  const query = { environment, process: props.processes.join(","), instead_of: "none" };
  const planning = useQuery({
    queryKey: ["template plan", choices],
    async queryFn({ signal }) {
      const body = { files: await filesOf(props) };
      const options = { query: { ...query, trigger_on: true }, body, signal };
      return { body, plan: await request("post", "/apply/plan", options) };
    },
    staleTime: "static",
    refetchInterval: false,
    gcTime: 0,
  });
  async function deploy(reason: string) {
    const { body } = planning.data!;
    await request("post", "/apply", { query: { ...query, trigger_on: triggerOn }, body, reason });
    props.onDeployed();
    return { warnings: [] }; // The plan has already shown them.
  }
  return (
    <DeployDialog
      {...{ environment, onClose }}
      title={`Deploy order to cash to ${environment}`}
      label="Deploy"
      done={`Order to cash is deployed in ${environment}.`}
      rule={planning.data?.plan.needs_approval ? ["approval"] : []}
      isBlocked={!planning.data}
      run={deploy}
    >
      <OverwriteNotice {...{ shop, erp }} />
      <Loaded query={planning}>
        {({ plan }) => {
          const processes = plan.processes.map((each) => ({ ...each, trigger_on: triggerOn }));
          return <ImportPlan plan={{ ...plan, processes }} />;
        }}
      </Loaded>
      <Checkbox
        label="Switch the triggers on, so that the processes start"
        checked={triggerOn}
        onChange={setTriggerOn}
      />
    </DeployDialog>
  );
}
