import { lazy } from "react";
import type { PageDefinition } from "@/app/pages";

export const pages: PageDefinition[] = [
  {
    path: "/balances",
    component: lazy(() => import("./BalancesPage")),
    isRelayed: true,
    permission: "execution.list",
    navigation: { section: "Executions", label: "Balances", order: 4 },
  },
];
