import type { UseQueryResult } from "@tanstack/react-query";
import { CircleAlert, CircleCheck, Info, TriangleAlert } from "lucide-react";
import type { LucideIcon } from "lucide-react";
import type { ReactNode } from "react";
import { Button } from "./Button";

const ICONS = { info: Info, success: CircleCheck, warning: TriangleAlert, danger: CircleAlert };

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

export function ErrorNotice({ error, retry }: { error: Error | null; retry?: () => unknown }) {
  if (!error) return null;
  const action = retry && (
    <Button small onClick={() => retry()}>
      Try again
    </Button>
  );
  return (
    <Notice tone="danger" action={action}>
      {error.message.replace(/^[a-z]+ /, (word) => word[0]!.toUpperCase() + word.slice(1))}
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
