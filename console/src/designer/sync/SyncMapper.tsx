import { useMemo, useState } from "react";
import { CancelButton, Dialog } from "@/ui";
import { Mapper } from "../mapper/Mapper";
import { newTarget, withShape } from "../mapper/mapping";
import { writeStep } from "../mapper/mapStep";
import { useHistory } from "../mapper/useHistory";
import { StepInput } from "../samples/SampleProvider";
import { isOwnField } from "./ownFields";
import { fromTree, targetShape, toTree } from "./rules";
import type { Rule } from "./rules";
import type { Side } from "./useSide";

interface Props {
  name: string;
  rules: readonly Rule[];
  source: Side;
  target: Side;
  onApply: (rules: Rule[]) => void;
  onClose: () => void;
}

function noteOf({ names, error }: Side): string {
  if (error) return `The fields cannot be read: ${error.message}`;
  return names.length ? "" : "This side has shown no record, so type the names of its fields.";
}

/** Edit a record type's fields in the data mapper. */
export function SyncMapper({ name, rules, source, target, onApply, onClose }: Props) {
  const [neighbours] = useState(() => ({
    source: newTarget("", { children: source.names.map((each) => newTarget(each)) }),
    target: targetShape(target.names, target.samples),
    sourceNote: noteOf(source),
    targetNote: noteOf(target),
    open: () => {},
    hasSourceSchema: true,
    readsXml: false,
    isCombined: false,
  }));
  const [documents] = useState(() => source.samples.map((value) => ({ value })));
  const history = useHistory(() => withShape(toTree(rules), neighbours.target));
  const settings = useMemo(() => writeStep({}, history.value), [history.value]);
  return (
    <Dialog title={`Map fields: ${name}`} size="full" isUnsaved={!!history.undo} onClose={onClose}>
      <StepInput documents={documents}>
        <Mapper
          {...{ history, settings, neighbours }}
          step={{}}
          addsCombine={false}
          isFieldsOnly
          isOwnField={(field) =>
            !!target.recordType?.read_only?.includes(field) ||
            isOwnField(field, target.key, target.value)
          }
          onApply={() => {
            onApply(fromTree(history.value, rules));
            onClose();
          }}
        >
          <CancelButton />
        </Mapper>
      </StepInput>
    </Dialog>
  );
}
