import { KeyRound } from "lucide-react";
import { lazy } from "react";
import type { PageDefinition } from "@/app/pages";

export const pages: PageDefinition[] = [
  {
    path: "/credentials",
    component: lazy(() => import("./CredentialsPage")),
    permission: "credential.list",
    navigation: { section: "Govern", label: "Credentials", icon: KeyRound, order: 230 },
  },
];
