import { lazy } from "react";
import type { PageDefinition } from "@/app/pages";

export const pages: PageDefinition[] = [
  {
    path: "/tables",
    component: lazy(() => import("./TablesPage")),
    permission: "table.list",
    navigation: { section: "Processes", label: "Tables", order: 3 },
  },
  {
    path: "/tables/keys/:environment/:table",
    component: lazy(() => import("./KeyTablePage")),
    permission: "table.list",
  },
  {
    path: "/tables/lookup/:environment/:table",
    component: lazy(() => import("./LookupTablePage")),
    permission: "version.read",
  },
];
