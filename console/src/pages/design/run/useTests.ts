import { useQuery } from "@tanstack/react-query";
import { request } from "@/api/client";
import { READ_ONCE } from "@/api/queries";
import { useCan } from "@/app/session";
import type { Workspace } from "../draft/workspace";
import { pathsIn } from "../files";
import type { Files } from "../files";

/** Run the test cases in `files`, and again whenever other files are passed. */
export function useTests({ environment, process }: Workspace, files: Files) {
  const mayRun = useCan()({ permission: "process.design", environment, process });
  return useQuery({
    queryKey: ["draft tests", environment, files],
    queryFn: ({ signal }) =>
      request("post", "/draft-runs/tests", { body: { environment, files }, signal }),
    enabled: mayRun && pathsIn(files, "tests").length > 0,
    ...READ_ONCE,
  });
}
