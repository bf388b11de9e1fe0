import { lazy } from "react";
import type { PageDefinition } from "@/app/pages";

export const pages: PageDefinition[] = [
  {
    path: "/queues",
    component: lazy(() => import("./QueuesPage")),
    isRelayed: true,
    permission: "queue.list",
    navigation: { section: "Executions", label: "Queues", order: 3 },
  },
];
