import type { Schema } from "@/api/client";
import { useRead } from "@/api/queries";

export type Catalog = Schema<"ComponentCatalog">;
export type Component = Schema<"ComponentShape">;
export type FieldSchema = Schema<"FieldSchema">;

/** Read the component specs, which change only when nodes are upgraded. */
export function useComponents() {
  return useRead("/components", {}, { staleTime: "static", refetchInterval: false });
}
