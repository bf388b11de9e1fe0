import {
  Braces,
  CircleAlert,
  CircleCheck,
  Code,
  Keyboard,
  PanelRight,
  Plus,
  Redo2,
  Shield,
  TriangleAlert,
  Undo2,
  Workflow,
} from "lucide-react";
import { useState } from "react";
import type { ReactNode } from "react";
import { TRIGGER } from "@/process/model";
import { Badge, Button, IconButton } from "@/ui";
import { beside } from "./actions";
import type { Editing } from "./actions";
import styles from "./editor.module.css";
import type { LintResult } from "./problems";
import { Shortcuts } from "./Shortcuts";
import type { Snapshot } from "./store";

export interface Panes {
  canvas: boolean;
  yaml: boolean;
  data: boolean;
  settings: boolean;
  problems: boolean;
  guarantees: boolean;
}

interface Props {
  snapshot: Snapshot;
  editing: Editing;
  isReadOnly: boolean;
  hasData: boolean;
  lint: LintResult;
  panes: Panes;
  onPanesChange: (panes: Panes) => void;
  children?: ReactNode;
}

function summarize({ problems, failure, text }: LintResult) {
  const errors = problems.filter(({ severity }) => severity === "error").length;
  const counts = Object.entries({ error: errors, warning: problems.length - errors })
    .filter(([, count]) => count)
    .map(([noun, count]) => `${count} ${noun}${count > 1 ? "s" : ""}`);
  if (errors) return { label: counts.join(", "), icon: CircleAlert, tone: "danger" };
  if (failure || text === undefined)
    return { label: "Not checked", icon: CircleAlert, tone: "neutral" };
  if (counts.length) return { label: counts.join(", "), icon: TriangleAlert, tone: "warning" };
  return { label: "No problems", icon: CircleCheck, tone: "success" };
}

export function Toolbar(props: Props) {
  const { snapshot, editing, isReadOnly, panes } = props;
  const { process, selected, error } = snapshot;
  const [showsShortcuts, setShowsShortcuts] = useState(false);
  const summary = summarize(props.lint);

  function add() {
    const step = process.byPath.get(selected ?? "");
    const index = selected === TRIGGER ? 0 : process.root.steps.length;
    editing.open({ to: "insert", slot: step ? beside(step, 1) : { list: process.root, index } });
  }

  function toggle(pane: keyof Panes) {
    const next = { ...panes, [pane]: !panes[pane] };
    // Hiding the last of the two main panes shows the other one.
    if (!next.canvas && !next.yaml) next[pane === "yaml" ? "canvas" : "yaml"] = true;
    const onClick = () => props.onPanesChange(next);
    return { small: true, variant: "quiet", "aria-pressed": panes[pane], onClick } as const;
  }

  return (
    <div className={styles.toolbar}>
      {isReadOnly ? (
        <Badge>Read-only</Badge>
      ) : (
        <>
          <Button
            small
            icon={Plus}
            disabledReason={error && `Fix the YAML error on line ${error.line} first.`}
            onClick={add}
          >
            Add step
          </Button>
          <IconButton
            small
            label="Undo"
            icon={Undo2}
            disabled={!snapshot.canUndo}
            onClick={editing.store.undo}
          />
          <IconButton
            small
            label="Redo"
            icon={Redo2}
            disabled={!snapshot.canRedo}
            onClick={editing.store.redo}
          />
        </>
      )}
      <Button {...toggle("problems")} icon={summary.icon} data-tone={summary.tone}>
        {summary.label}
      </Button>
      <Button {...toggle("guarantees")} icon={Shield}>
        Guarantees
      </Button>
      {props.children}
      <span className={styles.spacer} />
      <Button {...toggle("canvas")} icon={Workflow}>
        Canvas
      </Button>
      <Button {...toggle("yaml")} icon={Code}>
        YAML
      </Button>
      {props.hasData && (
        <Button {...toggle("data")} icon={Braces}>
          Data
        </Button>
      )}
      <Button {...toggle("settings")} icon={PanelRight}>
        Settings
      </Button>
      <IconButton
        small
        label="Keyboard shortcuts"
        icon={Keyboard}
        onClick={() => setShowsShortcuts(true)}
      />
      {showsShortcuts && <Shortcuts onClose={() => setShowsShortcuts(false)} />}
    </div>
  );
}
