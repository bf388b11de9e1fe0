export { Badge, StateBadge, STATES } from "./Badge";
export type { Tone } from "./Badge";
export { Button, IconButton, LinkButton } from "./Button";
export { DataTable } from "./DataTable";
export type { Column } from "./DataTable";
export { ActionButton, ActionDialog, CancelButton, Dialog } from "./Dialog";
export { EnvironmentSelect } from "./EnvironmentSelect";
export { Checkbox, Field, Select, TextArea, TextField } from "./fields";
export { Card, Facts, Page, Stat } from "./layout";
export { JsonView, Masked } from "./payloads";
export {
  EmptyList,
  EmptyState,
  ErrorNotice,
  Loaded,
  Loading,
  Notice,
  UnansweredSites,
} from "./status";
export { Tabs } from "./Tabs";
export { Time, useNow } from "./Time";
export { toast, Toasts } from "./Toasts";
export { useUnsaved } from "./unsaved";
export { useUrlState } from "./useUrlState";
