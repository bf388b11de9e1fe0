import type { UseQueryResult } from "@tanstack/react-query";
import { CircleAlert, CircleCheck, CloudOff, Info, TriangleAlert } from "lucide-react";
import type { LucideIcon } from "lucide-react";
import type { ReactNode } from "react";
import { hubFields, useUnansweredSites } from "@/api/fanout";
import { Button } from "./Button";
import { withControlNames } from "./controlNames";
import { capitalize } from "./format";
import { describeUnanswered, siteList, siteName } from "./siteNames";

const ICONS = { info: Info, success: CircleCheck, warning: TriangleAlert, danger: CircleAlert };
const OUTCOMES = { applied: "applied", not_applied: "not applied", unknown: "outcome unknown" };

interface NoticeProps {
  tone?: keyof typeof ICONS;
  title?: string;
  action?: ReactNode;
  children: ReactNode;
}

export function Notice({ tone = "info", title, action, children }: NoticeProps) {
  const Icon = ICONS[tone];
  return (
    <div className="notice" data-tone={tone} role={tone === "danger" ? "alert" : "status"}>
      <Icon size={16} aria-hidden />
      <div>
        {title && <strong>{title}</strong>}
        {children}
      </div>
      {action}
    </div>
  );
}

interface ErrorProps {
  error: Error | null;
  retry?: () => unknown;
  /** Renders the error's message, for example with links. */
  renderError?: (message: string) => ReactNode;
}

export function ErrorNotice({ error, retry, renderError }: ErrorProps) {
  if (!error) return null;
  const results = hubFields(error).site_results;
  const action = retry && (
    <Button small onClick={() => retry()}>
      Try again
    </Button>
  );
  return (
    <Notice tone="danger" action={action}>
      {renderError?.(error.message) ??
        withCode(withControlNames(error.message).replace(/^[a-z]+ /, capitalize))}
      {results && (
        <ul aria-label="Result at each site">
          {results.map(({ site, outcome, error }) => (
            <li key={site}>
              <b>{siteName(site)}</b>: {OUTCOMES[outcome]}
              {error && withCode(` (${error})`)}
            </li>
          ))}
        </ul>
      )}
    </Notice>
  );
}

/** Show the settings and commands that a message quotes in backticks as code. */
function withCode(text: string): ReactNode {
  return text
    .split(/`([^`]+)`/)
    .map((part, index) => (index % 2 ? <code key={index}>{part}</code> : part));
}

/** Name the sites whose data is missing from the page's reads, or from those of one route. */
export function UnansweredSites({ route }: { route?: string }) {
  const errors = useUnansweredSites(route);
  if (!errors.length) return null;
  return (
    <Notice tone="warning" title="Some sites are not included">
      {withCode(describeUnanswered(errors).join("\n"))}
    </Notice>
  );
}

export function Loading() {
  return (
    <div className="loading" role="status" aria-busy>
      Loading…
    </div>
  );
}

interface LoadedProps<Value> {
  query: UseQueryResult<Value>;
  children: (value: Value) => ReactNode;
}

/** Render a read's data. If a refresh fails, the last data stays below the error. */
export function Loaded<Value>({ query, children }: LoadedProps<Value>) {
  return (
    <>
      <ErrorNotice error={query.error} retry={query.refetch} />
      {query.data === undefined ? !query.error && <Loading /> : children(query.data)}
    </>
  );
}

interface EmptyProps {
  icon: LucideIcon;
  title: string;
  action?: ReactNode;
  /** What would appear here, and how to get it. */
  children: ReactNode;
}

export function EmptyState({ icon: Icon, title, action, children }: EmptyProps) {
  return (
    <div className="empty">
      <Icon size={40} strokeWidth={1.5} aria-hidden />
      <strong>{title}</strong>
      <p className="muted">{children}</p>
      {action}
    </div>
  );
}

/** The empty state of a list that a hub combines. It is only known to be empty if all sites answered. */
export function EmptyList({ route, ...props }: EmptyProps & { route: string }) {
  const errors = useUnansweredSites(route);
  if (!errors.length) return <EmptyState {...props} />;
  return (
    <EmptyState icon={CloudOff} title="This list is incomplete">
      Nothing was found so far, but there is no answer from {siteList(errors)}.
    </EmptyState>
  );
}
