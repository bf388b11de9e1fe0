import type { Schema } from "@/api/client";
import { Badge } from "@/ui";
import { inFormWords } from "../forms/advice";
import { Prose } from "../forms/Hint";
import styles from "./guarantees.module.css";

type Line = Schema<"GuaranteeShape">;

const TOPICS = [
  ["once", "Once", "success"],
  ["order", "In order", "success"],
  ["turns", "Runs", "neutral"],
  ["unprotected", "Not protected", "warning"],
] as const;

/** Show what happens once, what keeps its order, which runs take turns and what is not protected. */
export function Guarantees({ lines }: { lines: readonly Line[] }) {
  return (
    <dl className={styles.topics}>
      {TOPICS.map(([topic, title, tone]) => {
        const own = lines.filter((line) => line.topic === topic);
        return (
          own.length > 0 && (
            <div key={topic} data-topic={topic}>
              <dt>
                <Badge tone={tone}>{title}</Badge>
              </dt>
              {own.map(({ steps, text, fix }) => (
                <dd key={text + fix}>
                  {steps.length > 0 && <strong>{steps.join(", ")}: </strong>}
                  <Prose text={inFormWords(`${text} ${fix}`.trim())} />
                </dd>
              ))}
            </div>
          )
        );
      })}
    </dl>
  );
}

/** Show the guarantees on request, so that a table of many processes stays short. */
export function FoldedGuarantees({ lines }: { lines: readonly Line[] }) {
  const gaps = lines.filter(({ topic }) => topic === "unprotected").length;
  return (
    lines.length > 0 && (
      <details className={styles.folded}>
        <summary>{gaps ? `${gaps} not protected` : "Show"}</summary>
        <Guarantees lines={lines} />
      </details>
    )
  );
}
