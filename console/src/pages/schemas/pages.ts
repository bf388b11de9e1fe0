import { lazy } from "react";
import type { PageDefinition } from "@/app/pages";

export const pages: PageDefinition[] = [
  {
    path: "/schemas",
    component: lazy(() => import("./SchemasPage")),
    permission: "connection.list",
    navigation: { section: "Processes", label: "Schemas", order: 4 },
  },
  {
    path: "/schemas/:environment/:schema/:version",
    component: lazy(() => import("./SchemaPage")),
    permission: "version.read",
  },
];
