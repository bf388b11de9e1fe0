import { useRead } from "@/api/queries";
import { useCan } from "@/app/session";

const NO_FILES: Readonly<Record<string, string>> = {};

/** Read an environment's files, if the user may. An environment without processes has none. */
export function useDeployedFiles(environment: string, isWanted = true) {
  const mayRead = useCan()({ permission: "process.export", environment });
  const environments = useRead("/environments");
  const hasFiles = environments.data?.items.some(
    (each) => each.environment === environment && each.processes > 0,
  );
  const query = useRead(
    "/environments/{environment}/files",
    { path: { environment } },
    { enabled: isWanted && mayRead && !!hasFiles, staleTime: 60_000, refetchInterval: false },
  );
  return {
    files: (hasFiles && query.data?.files) || NO_FILES,
    isLoading: environments.isLoading || query.isLoading,
    /** Whether the environment has files that could not be read. */
    isIncomplete: hasFiles !== false && (!query.data || query.isError),
  };
}
