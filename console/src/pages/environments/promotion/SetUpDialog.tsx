import { useLocation } from "wouter";
import { request } from "@/api/client";
import { queryClient } from "@/api/queries";
import type { Catalog } from "@/designer/forms/components";
import { ConnectionEditor } from "@/pages/connections/form/ConnectionEditor";
import type { Files } from "@/pages/design/files";
import { Dialog, toast } from "@/ui";
import { approvalHref } from "../DeployDialog";
import { toastWarnings } from "../grants";
import type { NeededConnection } from "./needs";

interface Props {
  catalog: Catalog;
  environment: string;
  connection: NeededConnection;
  needsApproval: boolean;
  onClose: () => void;
}

/** Give a version's connection an address and credentials in an environment that lacks it. */
export default function SetUpDialog(props: Props) {
  const { catalog, environment, connection, needsApproval, onClose } = props;
  const { name, path, text, isAddressed } = connection;
  const [, navigate] = useLocation();
  async function save(files: Files) {
    try {
      const result = await request("put", "/connections/{environment}/{connection}", {
        path: { environment, connection: name },
        body: { files: { ...files, [path]: text }, is_new: !isAddressed },
      });
      toastWarnings(result);
    } catch (error) {
      navigate(approvalHref(error));
      toast(`Approval requested for ${name}. Promote the process once another user approves.`);
    }
    await queryClient.invalidateQueries();
    onClose();
  }
  return (
    <Dialog title={`Set up ${name} in ${environment}`} size="wide" onClose={onClose}>
      <ConnectionEditor
        {...{ catalog, environment }}
        existing={connection}
        takenNames={[]}
        isFileFixed
        saveLabel={needsApproval ? "Request approval" : undefined}
        onSave={(_, files) => save(files)}
      />
    </Dialog>
  );
}
