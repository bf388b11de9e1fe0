import { lazy } from "react";
import type { PageDefinition } from "@/app/pages";

export const pages: PageDefinition[] = [
  {
    path: "/processes/order-to-cash",
    component: lazy(() => import("./OrderToCashPage")),
    permission: "process.design",
  },
];
