import { useCallback, useEffect, useRef } from "react";
import { useRead } from "@/api/queries";
import { useCan } from "@/app/session";
import { useDeployedFiles } from "@/designer/forms/useDeployedFiles";
import { environmentPath } from "../files";
import type { Autosave, Content } from "./autosave";
import { baseAfterEdit, withCurrentAddresses } from "./bases";

/** Return an `edit` that records the base of each part that it copies into the draft. */
export function useTrackedEdit(autosave: Autosave, content: Content, environment: string) {
  // The forms copy from this cache, so nothing needs to be fetched for it here.
  const { files } = useDeployedFiles(environment, false);
  const deployed = useRef(files);
  useEffect(() => {
    deployed.current = files;
  }, [files]);

  const can = useCan();
  const enabled =
    environmentPath(environment) in (content.base_files ?? {}) &&
    can({ permission: "process.export", environment }) &&
    can({ permission: "draft.save", environment, process: content.process });
  const current = useRead(
    "/environments/{environment}/connections",
    { path: { environment } },
    { enabled },
  ).data?.files;
  useEffect(() => {
    const draft = autosave.read().content;
    const updated = enabled && current ? withCurrentAddresses(draft, current, environment) : draft;
    if (updated !== draft) autosave.edit(() => updated);
  }, [autosave, enabled, current, environment]);

  return useCallback<Autosave["edit"]>(
    (change) =>
      autosave.edit((draft) => {
        const next = change(draft);
        if (!next.files || next.base_files) return next;
        return {
          ...next,
          base_files: baseAfterEdit(draft, next.files, deployed.current, environment),
        };
      }),
    [autosave, environment],
  );
}
