import { lazy } from "react";
import type { PageDefinition } from "@/app/pages";

export const pages: PageDefinition[] = [
  {
    path: "/connections",
    component: lazy(() => import("./ConnectionsPage")),
    isRelayed: true,
    permission: "connection.list",
    navigation: { section: "Connections", label: "Connections", order: 1 },
  },
  {
    path: "/connections/:environment/:name",
    component: lazy(() => import("./ConnectionPage")),
    isRelayed: true,
    permission: "connection.read",
  },
  { path: "/oauth/callback", component: lazy(() => import("./OAuthCallbackPage")) },
];
