import { expect, test } from "vitest";
import { describeSchedule, upcoming } from "./triggers";
import type { Trigger } from "./triggers";

test("schedules are described exactly", () => {
  expect(describeSchedule("every 5400000ms")).toBe("Every 90 min");
  expect(describeSchedule("cron 0 2 * * 1-5 Europe/Berlin")).toBe(
    "Cron 0 2 * * 1-5 (Europe/Berlin)",
  );
});

test("only active schedules are upcoming, soonest first", () => {
  const triggers = [
    { process: "late", state: "running", next_at_ms: 9 },
    { process: "paused", state: "paused", next_at_ms: 1 },
    { process: "listener", state: "listening", next_at_ms: 0 },
    { process: "soon", state: "running", next_at_ms: 2 },
  ] as Trigger[];
  expect(upcoming(triggers).map(({ process }) => process)).toEqual(["soon", "late"]);
});
