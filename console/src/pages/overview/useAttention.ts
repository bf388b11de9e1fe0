import { POLLED, useRead } from "@/api/queries";

/** Read the server's account of what needs attention. No event announces the reports of sites. */
export function useAttention() {
  return useRead("/attention", {}, POLLED);
}
