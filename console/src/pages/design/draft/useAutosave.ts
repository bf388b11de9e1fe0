import { useEffect, useState, useSyncExternalStore } from "react";
import { ApiError, request } from "@/api/client";
import type { Schema } from "@/api/client";
import { parseJson } from "@/api/json";
import { draftKey, isReplaced } from "@/app/forgetting";
import { useCaller } from "@/app/session";
import { readSampleData } from "../sampleData";
import { Autosave } from "./autosave";
import type { Content, Revision } from "./autosave";

export type Draft = Schema<"DraftShape">;

const SAVE_TIMEOUT_MS = 20_000;

export function revisionOf({ revision, process, base_version, files, ...draft }: Draft): Revision {
  const sample_data = readSampleData(draft.sample_data);
  return {
    revision,
    content: { process, base_version, files, base_files: draft.base_files, sample_data },
  };
}

/** Return the fields of a request that stores content. */
export function bodyOf(content: Content, draft: Draft) {
  return { ...content, sample_data: draft.payloads_withheld ? undefined : content.sample_data };
}

function createAutosave(draft: Draft, subject: string): Autosave {
  const key = draftKey(subject, draft.id);
  const stored = revisionOf(draft);
  let written = localStorage.getItem(key);
  const backup = written ? (parseJson(written) as Revision) : undefined;
  // The user may have lost the right to see the sample data since it was kept.
  if (backup && draft.payloads_withheld) backup.content.sample_data = stored.content.sample_data;
  return new Autosave(stored, backup, {
    async save({ revision, content }) {
      if (isReplaced(subject)) throw new ApiError(403, { detail: "Another user has signed in." });
      const saved = await request("put", "/drafts/{draft}", {
        path: { draft: draft.id },
        body: { revision, ...bodyOf(content, draft) },
        signal: AbortSignal.timeout(SAVE_TIMEOUT_MS),
      });
      return saved.revision;
    },
    backUp(edit) {
      if (!edit || isReplaced(subject)) {
        // Another tab may have stored its own unsaved changes since.
        if (localStorage.getItem(key) === written) localStorage.removeItem(key);
        return;
      }
      try {
        const text = JSON.stringify(edit);
        localStorage.setItem(key, text);
        written = text;
      } catch {
        // The browser's storage is full. The warning before leaving the page still applies.
      }
    },
  });
}

/** Save a draft while it is shown, starting with the changes that an earlier visit left unsaved. */
export function useAutosave(draft: Draft) {
  const { subject } = useCaller();
  const [autosave] = useState(() => createAutosave(draft, subject));
  const state = useSyncExternalStore(autosave.subscribe, autosave.read);
  const isSaved = state.status === "saved";
  useEffect(() => autosave.open(), [autosave]);
  useEffect(() => {
    if (isSaved) return;
    const warn = (event: Event) => {
      void autosave.flush();
      event.preventDefault();
    };
    addEventListener("beforeunload", warn);
    return () => removeEventListener("beforeunload", warn);
  }, [autosave, isSaved]);
  return [state, autosave] as const;
}
