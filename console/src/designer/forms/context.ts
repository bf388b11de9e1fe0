import { createContext } from "react";
import type { Step } from "@/process/model";
import type { EditorStore } from "../editor/store";
import type { KeyPath, OnChange } from "./editors";
import type { FieldSchema } from "./components";

export interface FieldProblem {
  /** Relative to the form's value. */
  path: KeyPath;
  message: string;
}

export interface FormScope {
  environment?: string;
  /** The step whose input the expressions read. */
  step?: string;
  /** The profile that the step belongs to. */
  application?: string;
  problems: readonly FieldProblem[];
}

export const FormContext = createContext<FormScope>({ problems: [] });

/** A step's place in the process, for settings that add or change other steps. */
export interface Placement {
  step: Step;
  store: EditorStore;
}

export interface NewConnectionRequest {
  /** Without it, the user chooses the type. */
  connector?: string;
  /** The shipped profile whose questions to ask. */
  application?: string;
  onCreated: (name: string) => void;
}

export type EditConnections = (request?: NewConnectionRequest) => void;

/** Opens the page's list of connections or, given a request, the form for a new one. */
export const EditConnectionsContext = createContext<EditConnections | undefined>(undefined);

/** Opens the dialog that imports an API description into the draft. */
export const ImportApiContext = createContext<(() => void) | undefined>(undefined);

/** Opens the dialog that deploys the draft. It is absent while the draft cannot be deployed. */
export const DeployContext = createContext<(() => void) | undefined>(undefined);

/** The step that a dialog has last asked the editor to select. */
export const SoughtStepContext = createContext<{ path?: string } | undefined>(undefined);

export interface ControlProps {
  /** The accessible name. */
  label: string;
  /** The name of a setting in the file. An item of a list or a map has none. */
  name?: string;
  schema: FieldSchema;
  path: KeyPath;
  value: unknown;
  onChange: OnChange;
  /** The id of the hint. */
  describedBy?: string;
  isRequired?: boolean;
  isInvalid?: boolean;
}
