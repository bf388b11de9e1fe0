import { CircleAlert, TriangleAlert } from "lucide-react";
import { ErrorNotice } from "@/ui";
import { Prose } from "../forms/Hint";
import styles from "./editor.module.css";
import { adviceOf } from "./problems";
import type { LintResult, Problem } from "./problems";

export function ProblemList({
  lint,
  onOpen,
}: {
  lint: LintResult;
  onOpen: (problem: Problem) => void;
}) {
  return (
    <section className={styles.problems} aria-label="Problems">
      <ErrorNotice error={lint.failure ?? null} />
      {!lint.failure && !lint.problems.length && <p className="muted">No problems were found.</p>}
      {lint.problems.map((problem, index) => {
        const isError = problem.severity === "error";
        const Icon = isError ? CircleAlert : TriangleAlert;
        return (
          <button
            key={index}
            type="button"
            data-tone={isError ? "danger" : "warning"}
            onClick={() => onOpen(problem)}
          >
            <Icon size={14} role="img" aria-label={isError ? "Error" : "Warning"} />
            <span>
              <Prose text={adviceOf(problem)} />
            </span>
            <small>{problem.location}</small>
          </button>
        );
      })}
    </section>
  );
}
