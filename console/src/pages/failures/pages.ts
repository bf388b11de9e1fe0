import { lazy } from "react";
import type { PageDefinition } from "@/app/pages";

export const pages: PageDefinition[] = [
  {
    path: "/failures",
    component: lazy(() => import("./FailuresPage")),
    isRelayed: true,
    permission: "execution.list",
    navigation: { section: "Failures", label: "Failures", order: 1 },
  },
];
