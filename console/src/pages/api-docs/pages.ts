import { BookOpen } from "lucide-react";
import { lazy } from "react";
import type { PageDefinition } from "@/app/pages";

export const pages: PageDefinition[] = [
  {
    path: "/api-docs",
    component: lazy(() => import("./ApiDocsPage")),
    navigation: { section: "Design", label: "API reference", icon: BookOpen, order: 130 },
  },
];
