import { CircleAlert, CircleCheck, TriangleAlert } from "lucide-react";
import type { ReactNode } from "react";
import type { Tone } from "./Badge";
import styles from "./Verdict.module.css";

interface Props {
  tone: Tone;
  title: string;
  text: ReactNode;
  /** Buttons. */
  children?: ReactNode;
}

/** Head a card with a one-sentence judgement, which screen readers announce when it changes. */
export function Verdict({ tone, title, text, children }: Props) {
  const Icon = tone === "danger" ? CircleAlert : tone === "warning" ? TriangleAlert : CircleCheck;
  return (
    <div className={styles.verdict} data-tone={tone}>
      <Icon size={42} aria-hidden />
      <div>
        <h2 aria-live="polite">{title}</h2>
        <p className="muted">{text}</p>
      </div>
      {children}
    </div>
  );
}
