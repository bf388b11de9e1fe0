import { useEffect, useEffectEvent, useMemo, useState } from "react";
import { valueAt } from "@/process/document";
import { CancelButton, Checkbox, Dialog } from "@/ui";
import { DiscardDialog } from "@/ui/Dialog";
import type { Placement } from "../forms/context";
import type { OnChange } from "../forms/editors";
import { useSamples, useStepSample } from "../samples/SampleProvider";
import type { Shape } from "../samples/shape";
import { withConvertedColumns } from "../samples/untypedNumbers";
import { Mapper } from "./Mapper";
import { keyOf, withShape } from "./mapping";
import type { Target } from "./mapping";
import { readStep, writeStep } from "./mapStep";
import { combineRows } from "./precedingSteps";
import { restoreMapping, stampOf, withoutDeclared } from "./savedMapping";
import type { SavedMapping } from "./savedMapping";
import { useHistory } from "./useHistory";
import { useNeighbours } from "./useNeighbours";

export interface MapStep {
  step: Record<string, unknown>;
  /** The following step, for a form that is not part of a draft. */
  next?: Record<string, unknown>;
  onChange: OnChange;
  placement?: Placement;
}

/** Edit a copy of a `map` step, and change the step only when the user applies the result. */
export default function MapperDialog({
  step,
  next,
  onChange,
  placement,
  onClose,
}: MapStep & { onClose: () => void }) {
  const stepId = String(step.id);
  const samples = useSamples();
  const { targets, setTargets } = samples;
  const [opened] = useState(() => restoreMapping(step, targets));
  const history = useHistory(() => opened.root);
  const neighbours = useNeighbours(stepId, next, history.value.schema);
  const { document } = useStepSample(stepId);
  const [merge, setMerge] = useState(opened.merge);
  const [isConfirming, setConfirming] = useState(false);

  // A table's columns arrive after the dialog has opened.
  const [declared, setDeclared] = useState<Shape>();
  const { target } = neighbours;
  if (target && target !== declared) {
    setDeclared(target);
    history.updateAll((root) => withShape(withoutDeclared(root, declared), target));
  }

  const root = history.value;
  const settings = useMemo(() => writeStep(step, root, merge), [step, root, merge]);
  const unedited = useMemo(() => writeStep(step, readStep(step), step.merge === true), [step]);
  const changes = Object.entries(settings).filter(
    ([name, value]) => JSON.stringify(value) !== JSON.stringify(valueAt(unedited, [name])),
  );
  const isChanged = changes.length > 0;
  const getsList = neighbours.isCombined || Array.isArray(document?.value);
  const addsCombine = !!root.nest && !step.nest && !getsList && !!placement;
  const save = (fields: Target, unapplied?: SavedMapping["unapplied"]) =>
    setTargets({ ...targets, [stepId]: { root: withoutDeclared(fields, declared), unapplied } });
  const saveEdit = useEffectEvent(() => {
    const isEdited = history.undo || history.redo || merge !== opened.merge;
    if (isEdited || valueAt(targets, [stepId, "unapplied"])) {
      save(root, isChanged ? { over: stampOf(step), merge } : undefined);
    }
  });
  useEffect(() => saveEdit(), [root, merge]);

  // The draft keeps unapplied edits when the user leaves the page, so only closing loses them.
  const close = () => (isChanged ? setConfirming(true) : onClose());
  function declareColumns({ store, step: { keyPath } }: Placement) {
    const { text } = store.read();
    const declared = withConvertedColumns(text, valueAt(settings, ["to"]), samples);
    if (declared !== text) store.edit(() => declared, keyPath);
  }
  const apply = () => {
    save(root);
    if (isChanged) onChange([], { ...step, ...Object.fromEntries(changes) });
    if (placement) declareColumns(placement);
    if (addsCombine) combineRows(placement, keyOf(root));
    onClose();
  };
  const discard = () => {
    save(opened.root);
    onClose();
  };
  return (
    <Dialog
      title={`Map data: ${String(step.label ?? step.id ?? "")}`}
      size="full"
      isUnsaved={false}
      onClose={close}
    >
      <Mapper {...{ history, step, settings, neighbours, placement, addsCombine }} onApply={apply}>
        <Checkbox label="Keep unmapped input fields" checked={merge} onChange={setMerge} />
        <CancelButton />
      </Mapper>
      {isConfirming && (
        <DiscardDialog onKeep={() => setConfirming(false)} onDiscard={discard}>
          The changes to this mapping have not been applied to the step.
        </DiscardDialog>
      )}
    </Dialog>
  );
}
