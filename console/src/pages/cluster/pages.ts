import { lazy } from "react";
import type { PageDefinition } from "@/app/pages";

export const pages: PageDefinition[] = [
  {
    path: "/cluster",
    component: lazy(() => import("./ClusterPage")),
    isRelayed: true,
    permission: "cluster.read",
    navigation: { section: "Cluster", label: "Cluster", order: 1 },
  },
  {
    path: "/cluster/reports/:id",
    component: lazy(() => import("./ReportPage")),
    isRelayed: true,
    permission: "postmortem.read",
  },
];
