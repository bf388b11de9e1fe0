import { lazy } from "react";
import type { PageDefinition } from "@/app/pages";

export const pages: PageDefinition[] = [
  {
    path: "/triggers",
    component: lazy(() => import("./TriggersPage")),
    isRelayed: true,
    permission: "trigger.list",
    navigation: { section: "Processes", label: "Triggers", order: 2 },
  },
];
