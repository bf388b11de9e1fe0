import { lazy } from "react";
import type { PageDefinition } from "@/app/pages";

export const pages: PageDefinition[] = [
  {
    path: "/alerts",
    component: lazy(() => import("./AlertsPage")),
    isRelayed: true,
    permission: "alert.list",
    navigation: { section: "Failures", label: "Alerts", order: 2 },
  },
];
