export function executionHref(id: string): string {
  return `/executions/${encodeURIComponent(id)}`;
}

export function processHref(item: { environment: string; process: string }): string {
  return `/processes/${encodeURIComponent(item.environment)}/${encodeURIComponent(item.process)}`;
}
