/** Collect what the form knows about the chosen shop or ERP. */

import { useQuery } from "@tanstack/react-query";
import { request } from "@/api/client";
import type { Schema } from "@/api/client";
import { atDesignSite } from "@/designer/site/designSite";
import { fetchProfile, profilePath } from "@/pages/connections/applications/profiles";
import type { Application } from "@/pages/connections/applications/profiles";
import { findConnection, withConnection } from "@/pages/design/draft/connections";
import type { Connection } from "@/pages/design/draft/connections";
import type { Files } from "@/pages/design/files";
import { entriesOf } from "./pairs";

export type Part = Schema<"TemplatePart"> & { application: Application; title: string };

export interface Side extends Part {
  environment: string;
  /** The environment's profile, which may have the user's changes. */
  ownProfile?: string;
  connection?: Connection;
  isDeployed: boolean;
  /** Whether a connection to something else has the application's name. */
  isNameTaken: boolean;
}

export function sideOf(part: Part, environment: string, deployed: Files, own?: Connection): Side {
  const existing = findConnection(deployed, environment, part.name);
  const isNameTaken = !!existing && existing.settings.application !== part.name;
  return {
    ...{ ...part, environment, isNameTaken },
    ownProfile: deployed[profilePath(part.name)],
    connection: isNameTaken ? undefined : (existing ?? own),
    isDeployed: !!existing,
  };
}

/** Add the side's profile and connection, unless the environment has them. */
export async function withSide(files: Files, side: Side): Promise<Files> {
  const all = { ...files, ...(!side.ownProfile && (await fetchProfile(side.name))) };
  return side.isDeployed ? all : withConnection(all, side.environment, side.connection!);
}

async function readEntries(side: Side, listing: string) {
  const { environment } = side;
  const files = await withSide({ "processes/list.yaml": listing }, side);
  const body = { environment, process: "list", files, documents: [{}] };
  const read = await request("post", "/draft-runs/step", {
    body: { ...body, step: "read" },
    ...atDesignSite(environment),
  });
  const { answers, answer_types } = read;
  const run =
    read.state === "DONE"
      ? await request("post", "/draft-runs", { body: { ...body, answers, answer_types } })
      : undefined;
  const problem = (run ?? read).error ?? (run ?? read).findings[0] ?? run?.dead_letters[0];
  if (run?.state !== "COMPLETED" || problem) {
    throw new Error(problem?.message ?? "The response is not available here.");
  }
  return { entries: entriesOf(run.result), isComplete: !run.truncated && !read.notes.length };
}

/** Read the values that an application has for a table, if it can list them. */
export function useList(side: Side, table: string) {
  const listing = side.tables[table]?.listing;
  return useQuery({
    queryKey: ["template list", side.environment, side.connection, listing],
    queryFn: () => readEntries(side, listing!),
    enabled: !!listing,
    staleTime: "static",
    refetchInterval: false,
    gcTime: 0,
  });
}
