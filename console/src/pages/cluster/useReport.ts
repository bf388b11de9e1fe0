import { useRead } from "@/api/queries";

const POLL_MS = 1_000;
const POLLS_MAX = 120;

/** Read a failover report. No event announces a resumption, so poll while one is expected. */
export function useReport(id: string, enabled = true) {
  return useRead(
    "/cluster/postmortems/{postmortem}",
    { path: { postmortem: id } },
    {
      enabled,
      refetchInterval: ({ state }) =>
        state.dataUpdateCount < POLLS_MAX &&
        state.data?.executions.some((each) => each.became === "PENDING" && !each.resumed_on)
          ? POLL_MS
          : false,
    },
  );
}
