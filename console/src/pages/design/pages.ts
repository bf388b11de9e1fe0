import { lazy } from "react";
import type { PageDefinition } from "@/app/pages";

export const pages: PageDefinition[] = [
  {
    path: "/processes",
    component: lazy(() => import("./processes/ProcessesPage")),
    isRelayed: true,
    permission: "process.list",
    navigation: { section: "Processes", label: "Processes", order: 1, alsoCovers: "/drafts" },
  },
  {
    path: "/processes/:environment/:name",
    component: lazy(() => import("./processes/ProcessPage")),
    isRelayed: true,
    permission: "process.read",
  },
  {
    path: "/processes/import",
    component: lazy(() => import("./boomi/BoomiImportPage")),
    permission: "process.design",
  },
  {
    path: "/drafts/:id",
    component: lazy(() => import("./draft/DraftPage")),
    permission: "draft.read",
  },
];
