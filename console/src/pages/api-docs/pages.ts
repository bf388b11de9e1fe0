import { lazy } from "react";
import type { PageDefinition } from "@/app/pages";

export const pages: PageDefinition[] = [
  {
    path: "/api-docs",
    component: lazy(() => import("./ApiDocsPage")),
    navigation: { section: "Administration", label: "API reference", order: 3 },
  },
];
