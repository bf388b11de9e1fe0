import { Scale } from "lucide-react";
import { lazy } from "react";
import type { PageDefinition } from "@/app/pages";

export const pages: PageDefinition[] = [
  {
    path: "/balances",
    component: lazy(() => import("./BalancesPage")),
    isRelayed: true,
    permission: "execution.list",
    navigation: { section: "Monitor", label: "Balances", icon: Scale, order: 45 },
  },
];
