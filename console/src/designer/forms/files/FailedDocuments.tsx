import { FileWarning } from "lucide-react";
import { isTried, parseProcess } from "@/process/model";
import { Button, toast } from "@/ui";
import { formatList } from "@/ui/format";
import { producerOf } from "../../samples/dataFlow";
import { useStepSample } from "../../samples/SampleProvider";
import type { Placement } from "../context";
import { useNames } from "../Picker";
import {
  addReport,
  coveredSteps,
  emptyCatch,
  hasReport,
  sendsRequests,
  writesRows,
} from "./errorReport";
import { readsDocument } from "./fileSteps";

const TABLE_FORMATS = ["csv", "excel", "fixed_width"];

/** Offer an error file for a `try` block with an empty catch, or for a step that can reject a document. */
export function FailedDocuments({ placement: { step, store } }: { placement: Placement }) {
  const folders = new Set(useNames("connection", "file"));
  const covered = coveredSteps(step);
  const { shape } = useStepSample(covered[0]!.id);
  const list = emptyCatch(step);
  const rejectsRows =
    writesRows(step) || sendsRequests(step) || (step.type === "validate" && !step.data.rejected);
  if (!list && (!rejectsRows || isTried(step))) return null;
  const add = () => {
    const { trigger = {}, steps } = store.read().process;
    const all = [trigger, ...steps.map(({ data }) => data)];
    const used = all.map((each) => String(each.connection)).find((name) => folders.has(name));
    const connection = used ?? (folders.size === 1 ? [...folders][0] : undefined);
    const readsTable = all.some(
      ({ type, format }) =>
        (/\.(read|get|watch)$/.test(String(type)) && TABLE_FORMATS.includes(String(format))) ||
        (!format && /^(file|s?ftp|object)\.watch$/.test(String(type))),
    );
    const isTable = shape.children.length
      ? shape.children.every(({ type, isList }) => type !== "object" && !isList)
      : readsTable;
    const producer = producerOf(covered[0]!);
    const read = typeof producer === "object" ? producer : undefined;
    const path = /\.(read|get)$/.test(read?.type ?? "") ? read?.data.path : undefined;
    const file = typeof path === "string" && !readsDocument(path) ? path : undefined;
    const change = (text: string) => addReport(text, step, { connection, isTable, file });
    const after = parseProcess(change(store.read().text)).steps;
    const unconnected = after.find(({ type, data }) => type === "file.write" && !data.connection);
    store.edit(change, (unconnected ?? after.find(({ id }) => id === step.id)!).keyPath);
    toast(`The file lists the rows that fail in ${formatList(covered.map(({ id }) => id))}.`);
  };
  return (
    <div className="row">
      <Button small icon={FileWarning} onClick={add}>
        {list || sendsRequests(step)
          ? "Write failed documents to a file"
          : covered.some(hasReport)
            ? "Add to the file of bad rows"
            : "Write bad rows to a file"}
      </Button>
    </div>
  );
}
