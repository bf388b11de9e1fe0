import { LayoutTemplate } from "lucide-react";
import { useCan } from "@/app/session";
import { Card, LinkButton } from "@/ui";
import styles from "./Overview.module.css";

const STEPS = [
  [
    "Start from a template",
    "Choose an integration pattern, and change its steps on the canvas or in YAML.",
  ],
  ["Try it safely", "Run the draft on sample data. Nothing is sent to other systems."],
  ["Deploy and watch", "Review the plan, deploy, and follow each execution step by step."],
];

export function FirstSteps() {
  const can = useCan();
  return (
    <Card title="Build your first process">
      <ol className={styles.steps}>
        {STEPS.map(([title, text]) => (
          <li key={title}>
            <h3>{title}</h3>
            <p className="muted">{text}</p>
          </li>
        ))}
      </ol>
      {can({ permission: "draft.create", anywhere: true }) ? (
        <div className="row">
          <LinkButton variant="primary" icon={LayoutTemplate} href="/processes?new=1">
            Choose a template
          </LinkButton>
          <span className="muted">
            Or deploy a folder of process files with <code>molecule apply</code>.
          </span>
        </div>
      ) : (
        <p className="muted">
          No process that you may see is deployed. To design one, you need the permission{" "}
          <code>draft.create</code>.
        </p>
      )}
    </Card>
  );
}
