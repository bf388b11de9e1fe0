import { lazy } from "react";
import type { PageDefinition } from "@/app/pages";

export const pages: PageDefinition[] = [
  {
    path: "/partners",
    component: lazy(() => import("./PartnersPage")),
    permission: "table.list",
    navigation: { section: "Connections", label: "Partners", order: 3 },
  },
  {
    path: "/partners/:environment",
    component: lazy(() => import("./ExchangesPage")),
    permission: "table.list",
  },
];
