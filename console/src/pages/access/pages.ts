import { lazy } from "react";
import type { PageDefinition } from "@/app/pages";

export const pages: PageDefinition[] = [
  {
    path: "/access",
    component: lazy(() => import("./AccessPage")),
    navigation: { section: "Administration", label: "Access", order: 1 },
  },
];
