/** Guide the writing of a record that has lines: a row for each line, and one transaction. */

import { ListTree } from "lucide-react";
import { setValue } from "@/process/edit";
import { insertStep, stepIds, uniqueId } from "@/process/stepEdits";
import { Button } from "@/ui";
import { separateWrites, writesOf } from "../../columns/separateWrites";
import { TransactionAdvice } from "../../columns/TransactionAdvice";
import { useDatabase } from "../../columns/useDatabase";
import { useSamples } from "../../samples/SampleProvider";
import type { Shape } from "../../samples/shape";
import type { Placement } from "../context";
import type { Column } from "../database";
import { matchByName } from "./columns";
import { matchNestedList, nestedLists } from "./nestedRows";

interface Props {
  placement: Placement;
  /** The step's input. */
  shape: Shape;
  columns: readonly Column[];
}

function NestedRows({ placement: { step, store }, shape, columns }: Props) {
  const { type, data, list, index, keyPath } = step;
  if (type === "sql.replace" || typeof data.values === "string" || !columns.length) return null;
  const nested = matchNestedList(data, shape, columns);
  if (nested) {
    const id = uniqueId(`each-of-${nested.path}`, stepIds(store.read().process));
    const split = (text: string) =>
      insertStep(
        setValue(text, [...keyPath, "values"], nested.values),
        { list, index },
        { id, type: "split", path: nested.path },
      );
    return (
      <>
        <small>The items of {nested.path} have fields that match these columns.</small>
        <div className="row">
          <Button
            small
            icon={ListTree}
            onClick={() => store.edit(split, [...list.keyPath, index + 1])}
          >
            Write a row for each item of {nested.path}
          </Button>
        </div>
      </>
    );
  }
  const names = columns.map(({ name }) => name);
  const unwritten = nestedLists(shape).find(
    ({ items }) => !Object.keys(matchByName(names, [items.name])).length,
  );
  if (!unwritten || index < list.steps.length - 1) return null;
  return (
    <small>
      This step does not write the list {unwritten.path}. To store its items, add another write
      after this one, and choose their table.
    </small>
  );
}

export function WriteAdvice(props: Props) {
  const { step, store } = props.placement;
  const { process } = store.read();
  const database = useDatabase(useSamples(), process, "fetch");
  const group = separateWrites(process).find((each) =>
    writesOf(each).some(({ path }) => path === step.path),
  );
  return (
    <>
      <NestedRows {...props} />
      {group && (
        <TransactionAdvice
          {...{ process, group, database }}
          onEdit={(change) => store.edit(change, group[0]!.keyPath)}
        />
      )}
    </>
  );
}
