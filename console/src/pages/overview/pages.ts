import { lazy } from "react";
import type { PageDefinition } from "@/app/pages";

export const pages: PageDefinition[] = [
  {
    path: "/",
    component: lazy(() => import("./OverviewPage")),
    isRelayed: true,
    navigation: { section: "Overview", label: "Overview", order: 1 },
  },
];
