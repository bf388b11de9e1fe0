import {
  Boxes,
  LayoutDashboard,
  ListChecks,
  Network,
  Plug,
  Settings,
  TriangleAlert,
  Workflow,
} from "lucide-react";
import { PAGES } from "./pages";
import { useCan } from "./session";

/** The sidebar's entries, with their icons. A new page goes inside one of them. */
export const SECTIONS = {
  Overview: LayoutDashboard,
  Processes: Workflow,
  Connections: Plug,
  Executions: ListChecks,
  Failures: TriangleAlert,
  Environments: Boxes,
  Cluster: Network,
  Administration: Settings,
};

export type Section = keyof typeof SECTIONS;

/** List the pages of all sections that the user may open. */
export function useListedPages() {
  const can = useCan();
  return PAGES.flatMap(({ path, permission, navigation }) =>
    navigation && (!permission || can({ permission, anywhere: true }))
      ? [{ path, ...navigation }]
      : [],
  ).sort((a, b) => a.order - b.order);
}
