import { ChevronRight } from "lucide-react";
import { useState } from "react";
import type { ReactNode } from "react";
import { Badge } from "@/ui";
import styles from "./forms.module.css";

export function Fold({ title, count, hasProblem, sought, children }: FoldProps) {
  const [chosen, setOpen] = useState<boolean>();
  // A problem opens the section, which then stays open while the user fixes it.
  if (hasProblem && chosen === undefined) setOpen(true);
  const [opened, setOpened] = useState<object>();
  if (sought && sought !== opened) {
    setOpened(sought);
    setOpen(true);
  }
  const isOpen = chosen ?? false;
  return (
    <div className={styles.section}>
      <button
        type="button"
        className={styles.fold}
        aria-expanded={isOpen}
        onClick={() => setOpen(!isOpen)}
      >
        <ChevronRight size={14} aria-hidden />
        {title}
        {hasProblem && <Badge tone="danger">Problem</Badge>}
        {count > 0 && <Badge tone="accent">{count} set</Badge>}
      </button>
      {isOpen && children}
    </div>
  );
}

interface FoldProps {
  title: string;
  count: number;
  hasProblem?: boolean;
  /** Opens the section whenever it becomes another object. */
  sought?: object;
  children: ReactNode;
}
