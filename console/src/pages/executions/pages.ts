import { lazy } from "react";
import type { PageDefinition } from "@/app/pages";

export const pages: PageDefinition[] = [
  {
    path: "/executions",
    component: lazy(() => import("./ExecutionsPage")),
    isRelayed: true,
    permission: "execution.list",
    navigation: { section: "Executions", label: "Executions", order: 1 },
  },
  {
    path: "/executions/:id",
    component: lazy(() => import("./detail/ExecutionPage")),
    isRelayed: true,
    permission: "execution.read",
  },
];
