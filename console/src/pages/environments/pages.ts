import { lazy } from "react";
import type { PageDefinition } from "@/app/pages";

export const pages: PageDefinition[] = [
  {
    path: "/environments",
    component: lazy(() => import("./EnvironmentsPage")),
    permission: "environment.list",
    navigation: { section: "Environments", label: "Environments", order: 1 },
  },
  {
    path: "/environments/changes/:id",
    component: lazy(() => import("./ChangePage")),
    permission: "promotion.read",
  },
  {
    path: "/environments/:name",
    component: lazy(() => import("./EnvironmentPage")),
    permission: "environment.read",
  },
];
