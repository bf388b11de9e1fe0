import { lazy } from "react";
import type { PageDefinition } from "@/app/pages";

export const pages: PageDefinition[] = [
  {
    path: "/credentials",
    component: lazy(() => import("./CredentialsPage")),
    permission: "credential.list",
    navigation: { section: "Connections", label: "Credentials", order: 2 },
  },
];
