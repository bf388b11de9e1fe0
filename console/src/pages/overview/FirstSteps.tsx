import { FilePlus, LayoutTemplate, Pencil } from "lucide-react";
import { Link } from "wouter";
import { useRead } from "@/api/queries";
import { useCan } from "@/app/session";
import { TEMPLATES } from "@/templates/catalog";
import { Card, LinkButton } from "@/ui";
import styles from "./Overview.module.css";

const STEPS = [
  ["Pick a template", "Enter the addresses and passwords of the systems that it connects."],
  ["Try it", "Run the draft on its sample data, and adjust the steps. Nothing is sent."],
  ["Deploy it", "Switch its trigger on, and follow each execution step by step."],
];

export default function FirstSteps() {
  const can = useCan();
  const enabled = can({ permission: "draft.list", anywhere: true });
  const draft = useRead("/drafts", { query: { limit: 1 } }, { enabled }).data?.items[0];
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
        <>
          <h3 className={styles.startersHeading}>Start with a common job</h3>
          <div className={styles.starters}>
            {TEMPLATES.filter(({ isFeatured }) => isFeatured).map((each) => (
              <Link key={each.id} href={`/processes?new=${each.id}`}>
                <each.icon size={34} aria-hidden />
                <strong>{each.title}</strong>
                <span className="muted">{each.summary}</span>
              </Link>
            ))}
          </div>
          <div className="row">
            <LinkButton variant="primary" icon={LayoutTemplate} href="/processes?new=1">
              Show all templates
            </LinkButton>
            <LinkButton icon={FilePlus} href="/processes?new=1">
              Start with a blank process
            </LinkButton>
            {draft && (
              <LinkButton icon={Pencil} href={`/drafts/${draft.id}`}>
                Continue {draft.process}
              </LinkButton>
            )}
          </div>
        </>
      ) : (
        <p className="muted">
          No process that you may see is deployed. To design one, you need the permission{" "}
          <code>draft.create</code>.
        </p>
      )}
    </Card>
  );
}
