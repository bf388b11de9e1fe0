import { lazy } from "react";
import type { PageDefinition } from "@/app/pages";

export const pages: PageDefinition[] = [
  {
    path: "/backups",
    component: lazy(() => import("./BackupsPage")),
    permission: "backup.read",
    navigation: { section: "Cluster", label: "Backups", order: 3 },
  },
];
