/** Show who acted. A user appears by name, and other callers with their kind, such as `token:ci`. */
export function Subject({ name }: { name: string }) {
  if (!name) return <span className="muted">–</span>;
  return <span title={name}>{name.replace(/^user:/, "")}</span>;
}
