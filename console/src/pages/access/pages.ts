import { Users } from "lucide-react";
import { lazy } from "react";
import type { PageDefinition } from "@/app/pages";

export const pages: PageDefinition[] = [
  {
    path: "/access",
    component: lazy(() => import("./AccessPage")),
    navigation: { section: "Govern", label: "Access", icon: Users, order: 250 },
  },
];
