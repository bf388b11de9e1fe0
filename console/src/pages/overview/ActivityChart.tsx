import type { Schema } from "@/api/client";
import { formatCount, formatInstant } from "@/ui/format";
import styles from "./Overview.module.css";

const OUTCOMES = [
  { key: "failed", label: "Failed" },
  { key: "cancelled", label: "Cancelled" },
  { key: "completed", label: "Completed" },
] as const;
const TICKS = 6;
const TWO_DAYS_MS = 2 * 86_400_000;
const CLOCK = new Intl.DateTimeFormat(undefined, { timeStyle: "short" });
const DAY = new Intl.DateTimeFormat(undefined, { month: "short", day: "numeric" });
const COMPACT = new Intl.NumberFormat("en", { notation: "compact" });

type Outcomes = Record<(typeof OUTCOMES)[number]["key"], number>;

export function finished({ completed, failed, cancelled }: Outcomes): number {
  return completed + failed + cancelled;
}

function describe(outcomes: Outcomes): string {
  return OUTCOMES.map(({ key }) => `${formatCount(outcomes[key])} ${key}`)
    .toReversed()
    .join(", ");
}

/** Round up to a number whose half is also round. */
function axisMaximum(peak: number): number {
  const magnitude = 10 ** Math.floor(Math.log10(Math.max(peak, 1)));
  return [2, 4, 6, 8, 10].map((step) => step * magnitude).find((top) => top >= peak) ?? peak;
}

/** Draw finished executions over time as stacked bars. */
export function ActivityChart({ activity }: { activity: Schema<"Activity"> }) {
  const { buckets, bucket_ms: bucketMs } = activity;
  const top = axisMaximum(Math.max(0, ...buckets.map(finished)));
  const width = 100 / buckets.length;
  const clock = buckets.length * bucketMs > TWO_DAYS_MS ? DAY : CLOCK;
  const tickEvery = Math.ceil(buckets.length / TICKS);
  return (
    <>
      <svg
        className={styles.chart}
        role="img"
        aria-label={`Finished executions: ${describe(activity)}`}
      >
        {[0, 50, 100].map((y) => (
          <g key={y}>
            <line x2="100%" y1={`${y}%`} y2={`${y}%`} />
            <text x={-8} y={`${y}%`} dy={4} textAnchor="end">
              {COMPACT.format(top * (1 - y / 100))}
            </text>
          </g>
        ))}
        {buckets.map((bucket, index) => (
          <g key={bucket.start_at_ms}>
            <title>{`${formatInstant(bucket.start_at_ms)}: ${describe(bucket)}`}</title>
            {OUTCOMES.map(({ key }, level) => {
              const stacked = OUTCOMES.slice(0, level + 1).reduce(
                (sum, each) => sum + bucket[each.key],
                0,
              );
              return (
                <rect
                  key={key}
                  data-outcome={key}
                  x={`${(index + 0.15) * width}%`}
                  y={`${100 - (100 * stacked) / top}%`}
                  width={`${0.7 * width}%`}
                  height={`${(100 * bucket[key]) / top}%`}
                  rx={1.5}
                />
              );
            })}
            {index % tickEvery === Math.floor(tickEvery / 2) && (
              <text x={`${index * width}%`} y="100%" dy={18} textAnchor="middle">
                {clock.format(bucket.start_at_ms)}
              </text>
            )}
          </g>
        ))}
      </svg>
      <div className={styles.legend}>
        {OUTCOMES.toReversed().map(({ key, label }) => (
          <small key={key} data-outcome={key}>
            {label} {formatCount(activity[key])}
          </small>
        ))}
      </div>
    </>
  );
}
