import { createContext, useContext, useMemo, useState } from "react";
import type { ReactNode } from "react";
import { useDeployedFiles } from "../forms/useDeployedFiles";
import { tablesIn } from "../lookups/grid";
import { shapeOfSamples, withDeclared, withSourceTypes } from "./shape";
import type { Shape } from "./shape";

export interface SampleDocument {
  value: unknown;
  properties?: Record<string, unknown>;
  /** The value of `$variables` when the document reached its step in a run. */
  variables?: Record<string, unknown> | null;
  /** The types that the fields had in a run. They decide which values are decimals. */
  types?: Record<string, Record<string, string>> | null;
  /** Whether the document only stands for the columns of a table. */
  isDeclared?: boolean;
}

export interface Sample {
  /** Where the documents came from, such as a file's name. */
  origin: string;
  documents: readonly SampleDocument[];
  warnings?: readonly string[];
  /** Identifies the source's settings with which an uploaded file was read. */
  reading?: string;
  /** The value of `$trigger`, if the documents came from a captured webhook call. */
  trigger?: Record<string, unknown>;
  triggerTypes?: Record<string, string>;
}

type Files = Readonly<Record<string, string>>;
type Targets = Record<string, unknown>;

interface Scope {
  environment?: string;
  process?: string;
  /** The draft's files by path, which may add functions, connections and tables. */
  files?: Files;
  /** Replace all of the draft's files. Absent if the user may not change them. */
  onFilesChange?: (files: Files) => void;
  /** The documents that reached each step in the last run, by step ID. */
  stepInputs?: Readonly<Record<string, readonly SampleDocument[]>>;
  /** The fields that reach each step according to the steps before it, by step ID. */
  stepShapes?: Readonly<Record<string, Shape>>;
}

interface Samples extends Scope, Sample {
  setSample: (sample: Sample) => void;
  /** The position of the document for which results are shown. */
  index: number;
  setIndex: (index: number) => void;
  /** The text of the draft's and the environment's lookup tables, by name. */
  tables: ReadonlyMap<string, string>;
  targets: Targets;
  setTargets: (targets: Targets) => void;
}

export const NO_SAMPLE: Sample = { origin: "", documents: [] };
const SampleContext = createContext<Samples>({
  ...NO_SAMPLE,
  index: 0,
  setSample: () => {},
  setIndex: () => {},
  tables: new Map(),
  targets: {},
  setTargets: () => {},
});

interface Props extends Scope {
  /** Without it, the provider keeps the sample itself. */
  sample?: Sample;
  onChange?: (sample: Sample) => void;
  /** The mapper's state by step ID, as JSON. A step itself stores only its mapped fields. */
  targets?: Targets;
  onTargetsChange?: (targets: Targets) => void;
  children: ReactNode;
}

/** Hold the sample documents against which the forms and the mapper evaluate expressions. */
export function SampleProvider(props: Props) {
  const { environment, process, files, stepInputs, stepShapes, children } = props;
  const { onChange, onFilesChange, onTargetsChange } = props;
  const [stored, setStored] = useState(NO_SAMPLE);
  const sample = props.sample ?? stored;
  const [index, setIndex] = useState(0);
  const [localTargets, setLocalTargets] = useState<Targets>({});
  const targets = props.targets ?? localTargets;
  const setTargets = onTargetsChange ?? setLocalTargets;
  const deployed = useDeployedFiles(environment ?? "").files;
  const tables = useMemo(() => tablesIn({ ...deployed, ...files }), [deployed, files]);
  const scope = useMemo(
    () => ({ environment, process, files, tables, onFilesChange, stepInputs, stepShapes }),
    [environment, process, files, tables, onFilesChange, stepInputs, stepShapes],
  );
  const samples = useMemo(() => {
    const setSample = (next: Sample) => {
      setStored(next);
      setIndex(0);
      onChange?.(next);
    };
    return { ...sample, ...scope, setSample, index, setIndex, targets, setTargets };
  }, [sample, scope, index, targets, setTargets, onChange]);
  return <SampleContext value={samples}>{children}</SampleContext>;
}

/** Give the expressions inside other documents to read than their step's input. */
export function StepInput(props: { documents: readonly SampleDocument[]; children: ReactNode }) {
  const { documents, children } = props;
  const outer = useSamples();
  const samples = useMemo(
    () => ({ ...outer, documents, stepInputs: undefined, stepShapes: undefined }),
    [outer, documents],
  );
  return <SampleContext value={samples}>{children}</SampleContext>;
}

export function useSamples(): Samples {
  return useContext(SampleContext);
}

/** Return the sample documents that reach a step, which may be none, and the fields to expect. */
export function useStepSample(step: string | undefined) {
  const samples = useSamples();
  const { stepInputs, stepShapes = {} } = samples;
  const reaching = step && stepInputs && Object.hasOwn(stepInputs, step) && stepInputs[step];
  const declared = step && Object.hasOwn(stepShapes, step) ? stepShapes[step] : undefined;
  const documents = reaching || (step && stepInputs ? NO_SAMPLE : samples).documents;
  const shape = useMemo(() => {
    const sampled = shapeOfSamples(documents.map(({ value }) => value));
    const types = documents.reduce<Record<string, string>>(
      (all, each) => ({ ...each.types?.value, ...all }),
      {},
    );
    return withDeclared(withSourceTypes(sampled, types), declared);
  }, [declared, documents]);
  const index = Math.max(0, Math.min(samples.index, documents.length - 1));
  const origin =
    documents === samples.documents ? samples.origin : "This step’s input in the last run";
  /** Whether the draft has sample data, of which nothing is known to reach this step. */
  const isUnreached = !documents.length && Object.keys(stepInputs ?? {}).length > 0;
  return { documents, document: documents[index], index, shape, origin, isUnreached };
}
