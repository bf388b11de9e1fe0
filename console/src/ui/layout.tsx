import { ChevronRight } from "lucide-react";
import type { MouseEvent, ReactNode } from "react";
import { Link } from "wouter";
import { SITE } from "@/api/site";
import type { Tone } from "./Badge";
import { isPreviousPage } from "./history";
import { UnansweredSites } from "./status";

interface PageProps {
  title: string;
  /** Shown beside the title, such as a state badge. */
  status?: ReactNode;
  description?: ReactNode;
  parent?: { label: string; href: string };
  actions?: ReactNode;
  /** Whether the content fills the window instead of scrolling it, as an editor does. */
  fill?: boolean;
  /** Whether a hub shows its sites' data here, so that the page must name those that are missing. */
  coversSites?: boolean;
  children: ReactNode;
}

/** Go back to the list that the user came from, because a new visit would lose its filters. */
function returnIfPrevious(event: MouseEvent<HTMLAnchorElement>) {
  if (!isPreviousPage(event.currentTarget)) return;
  event.preventDefault();
  history.back();
}

export function Page(props: PageProps) {
  const { title, status, description, parent, actions, fill, coversSites, children } = props;
  return (
    <div className="page" data-fill={fill || undefined}>
      <title>{[title, SITE, "Molecule"].filter(Boolean).join(" · ")}</title>
      <div className="row spread">
        <div className="page-heading">
          <div className="row">
            {parent && (
              <span className="page-parent">
                <Link href={parent.href} onClick={returnIfPrevious}>
                  {parent.label}
                </Link>
                <ChevronRight size={16} aria-hidden />
              </span>
            )}
            <h1>{title}</h1>
            {status}
          </div>
          {description && <p className="muted">{description}</p>}
        </div>
        {actions && <div className="row">{actions}</div>}
      </div>
      {coversSites && <UnansweredSites />}
      {children}
    </div>
  );
}

interface CardProps {
  title?: string;
  actions?: ReactNode;
  /** Whether the content, such as a table, reaches the card's edges. */
  flush?: boolean;
  children: ReactNode;
}

export function Card({ title, actions, flush, children }: CardProps) {
  return (
    <section className="card">
      {title && (
        <div className="card-heading">
          <h2>{title}</h2>
          {actions && <div className="row">{actions}</div>}
        </div>
      )}
      <div className={flush ? undefined : "card-body"}>{children}</div>
    </section>
  );
}

/** Show labelled values. Entries without a value are left out. */
export function Facts({ items }: { items: Record<string, ReactNode> }) {
  return (
    <dl className="facts">
      {Object.entries(items)
        .filter(([, value]) => value != null && value !== "" && value !== false)
        .map(([name, value]) => (
          <div key={name}>
            <dt>{name}</dt>
            <dd>{value}</dd>
          </div>
        ))}
    </dl>
  );
}

interface StatProps {
  label: string;
  value: ReactNode;
  note?: ReactNode;
  tone?: Tone;
  href?: string;
}

export function Stat({ label, value, note, tone, href }: StatProps) {
  const content = (
    <>
      <span className="muted">{label}</span>
      <strong data-tone={tone}>{value}</strong>
      {note && <small>{note}</small>}
    </>
  );
  return href ? (
    <Link href={href} className="card stat">
      {content}
    </Link>
  ) : (
    <div className="card stat">{content}</div>
  );
}
