import type { Autosave, Content } from "./autosave";

/** The draft as it is being edited. */
export interface Workspace extends Content {
  environment: string;
  edit: Autosave["edit"];
}
