/** Read the shipped application profiles, and turn one into the files of a draft. */

import { request } from "@/api/client";
import type { Schema } from "@/api/client";
import { useRead } from "@/api/queries";
import { useImported } from "@/designer/forms/components";
import { useDeployedFiles } from "@/designer/forms/useDeployedFiles";
import { newConnection, readSettings } from "@/pages/design/draft/connections";
import type { Connection } from "@/pages/design/draft/connections";
import type { Files } from "@/pages/design/files";
import type { Fields } from "@/process/document";

export type Application = Schema<"Application">;

const NONE: Application[] = [];

export function useApplications(): Application[] {
  const options = { staleTime: "static", refetchInterval: false } as const;
  return useRead("/applications", {}, options).data?.items ?? NONE;
}

/** Return the profiles of the draft and the environment that describe a connection, by name. */
export function useOwnProfiles(environment: string, files: Files = {}) {
  const texts = { ...useDeployedFiles(environment).files, ...files };
  const own = (useImported(environment, files)?.applications ?? []).flatMap((application) => {
    const text = texts[profilePath(application.name)];
    const asks = application.questions.length + application.credentials.length > 0;
    return text && asks ? [[application.name, { application, text }] as const] : [];
  });
  return new Map(own);
}

export function profilePath(name: string): string {
  return `connectors/${name}.yaml`;
}

export async function fetchProfile(application: string): Promise<Files> {
  const { connector } = await request("post", "/connectors/add", { body: { application } });
  return { [profilePath(application)]: connector };
}

/** Describe whether a profile has met its real service. */
export function describeTesting({ maturity, tested_with, title }: Application) {
  if (maturity === "real")
    return { text: `Tested against ${tested_with || title}.`, isWarning: false };
  return { text: `Not yet tested against the real ${title}.`, isWarning: true };
}

/** Return the connection with the names of the stored credentials, and without the missing ones. */
export function connectionOf(
  added: Schema<"AddedApplication">,
  { name, application }: { name: string; application: string },
  stored: Readonly<Record<string, string | undefined>>,
): Connection {
  const keys = new Map(Object.entries(added.credentials ?? {}).map(([key, each]) => [each, key]));
  const address = JSON.parse(JSON.stringify(added.addresses), (_, value) =>
    keys.has(value) ? stored[keys.get(value)!] : value,
  ) as Fields;
  const settings = { application, ...readSettings(added.connection ?? ""), connection: name };
  return { ...newConnection(name, ""), settings, address };
}
