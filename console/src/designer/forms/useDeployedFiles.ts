import { useRead } from "@/api/queries";
import { useCan } from "@/app/session";

/** Read an environment's files, if it exists and the user may export them. */
export function useDeployedFiles(environment: string, enabled = true) {
  const mayRead = useCan()({ permission: "process.export", environment });
  const exists = useRead("/environments").data?.items.some((e) => e.environment === environment);
  return useRead(
    "/environments/{environment}/files",
    { path: { environment } },
    { enabled: enabled && mayRead && !!exists, staleTime: 60_000, refetchInterval: false },
  ).data?.files;
}
