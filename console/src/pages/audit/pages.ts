import { lazy } from "react";
import type { PageDefinition } from "@/app/pages";

export const pages: PageDefinition[] = [
  {
    path: "/audit",
    component: lazy(() => import("./AuditPage")),
    permission: "audit.list",
    navigation: { section: "Administration", label: "Audit log", order: 2 },
  },
];
