import { ScrollText } from "lucide-react";
import { lazy } from "react";
import type { PageDefinition } from "@/app/pages";

export const pages: PageDefinition[] = [
  {
    path: "/audit",
    component: lazy(() => import("./AuditPage")),
    permission: "audit.list",
    navigation: { section: "Govern", label: "Audit log", icon: ScrollText, order: 260 },
  },
];
