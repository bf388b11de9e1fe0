import { ErrorNotice } from "@/ui";
import { Guarantees } from "../guarantees/Guarantees";
import styles from "./editor.module.css";
import type { LintResult } from "./problems";

function explainAbsence({ text, guarantees }: LintResult): string {
  if (text === undefined) return "Checking…";
  if (!guarantees) return "Correct the errors to see what this process guarantees.";
  return "This process writes nothing, or runs only inside the processes that call it.";
}

export function GuaranteesPane({ lint }: { lint: LintResult }) {
  return (
    <section className={styles.guarantees} aria-label="Guarantees" tabIndex={0}>
      <ErrorNotice error={lint.failure ?? null} />
      {lint.guarantees?.length ? (
        <Guarantees lines={lint.guarantees} />
      ) : (
        !lint.failure && <p className="muted">{explainAbsence(lint)}</p>
      )}
    </section>
  );
}
