import { lazy } from "react";
import type { PageDefinition } from "@/app/pages";

export const pages: PageDefinition[] = [
  {
    path: "/network",
    component: lazy(() => import("./NetworkPage")),
    permission: "connection.list",
    navigation: { section: "Connections", label: "Network", order: 4 },
  },
];
