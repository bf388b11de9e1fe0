import { useRead } from "@/api/queries";
import { useCan } from "@/app/session";
import type { Files } from "../files";
import type { Autosave, Content } from "./autosave";

/** The draft as it is being edited. */
export interface Workspace extends Content {
  environment: string;
  edit: Autosave["edit"];
}

const NO_FILES: Files = {};

/** Read the files that are deployed in an environment, which may not exist yet. */
export function useDeployedFiles(environment: string) {
  const mayRead = useCan()({ permission: "process.export", environment });
  const environments = useRead("/environments");
  const exists = environments.data?.items.some((each) => each.environment === environment);
  const query = useRead(
    "/environments/{environment}/files",
    { path: { environment } },
    { enabled: mayRead && Boolean(exists), staleTime: 60_000, refetchInterval: false },
  );
  return {
    files: query.data?.files ?? NO_FILES,
    isLoading: environments.isLoading || query.isLoading,
    /** Whether the environment has files that could not be read. */
    isIncomplete: exists !== false && !query.data,
  };
}
