import { lazy } from "react";
import type { PageDefinition } from "@/app/pages";

export const pages: PageDefinition[] = [
  { path: "/drafts/:id", component: lazy(() => import("./DraftPage")), permission: "draft.read" },
];
