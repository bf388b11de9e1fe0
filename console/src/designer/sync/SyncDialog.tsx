import { ListChecks, Plus, Rocket } from "lucide-react";
import { useContext, useState } from "react";
import { SyncPlan } from "@/pages/design/sync/SyncPlan";
import type { Fields } from "@/process/document";
import { uniqueId } from "@/process/stepEdits";
import { Button, Dialog, Notice, Tabs } from "@/ui";
import { DeployContext, FormContext } from "../forms/context";
import type { OnChange } from "../forms/editors";
import { Prose } from "../forms/Hint";
import { useSamples } from "../samples/SampleProvider";
import { RecordForm, UNNAMED } from "./RecordForm";
import { asFields } from "./rules";
import styles from "./sync.module.css";

interface Props {
  step: Fields;
  onChange: OnChange;
  onClose: () => void;
}

/** Edit the record types of a `sync` step, and lead to its plan. Edits apply to the draft at once. */
export default function SyncDialog({ step, onChange, onClose }: Props) {
  const { environment = "", process = "", files = {} } = useSamples();
  const deploy = useContext(DeployContext);
  const form = useContext(FormContext);
  const records = asFields(step.records);
  const names = Object.keys(records).length ? Object.keys(records) : [UNNAMED];
  // A position, unlike a name, survives renaming.
  const [tab, setTab] = useState("0");
  const [isPlanning, setPlanning] = useState(false);
  const [unfinished] =
    names
      .flatMap((name) => [
        [name, records[name]] as const,
        ...Object.entries(asFields(asFields(records[name]).children)),
      ])
      .find(([, each]) => !asFields(each).match) ?? [];
  const problems = unfinished ? [] : form.problems;
  const tabs = names.map((name, index) => ({
    id: String(index),
    label: name,
    content: <RecordForm key={names.length} {...{ step, name, onChange }} />,
  }));
  function add() {
    onChange(["records", uniqueId(UNNAMED, new Set(names))], { source: {}, target: {} });
    setTab(String(names.length));
  }
  return (
    <Dialog title="Set up the sync" isUnsaved={false} size="full" onClose={onClose}>
      {/* The editor behind the dialog has shortcuts of its own. */}
      <div
        className={styles.body}
        onKeyDown={(event) => !["Tab", "Escape"].includes(event.key) && event.stopPropagation()}
      >
        <FormContext value={{ ...form, problems }}>
          <Tabs label="Record types" tabs={tabs} value={tab} onChange={setTab} />
        </FormContext>
      </div>
      {problems[0] && (
        <Notice tone="danger" title={problems[0].path.slice(1).join(" › ")}>
          <Prose text={problems[0].message} />
        </Notice>
      )}
      <div className="row spread">
        <Button icon={Plus} disabled={!step.records} onClick={add}>
          Add a record type
        </Button>
        <div className="row">
          <Button onClick={onClose}>Back to the draft</Button>
          <Button
            variant="primary"
            icon={ListChecks}
            disabledReason={unfinished && `Map the fields of ${unfinished}, and choose a match.`}
            onClick={() => setPlanning(true)}
          >
            Show the plan
          </Button>
        </div>
      </div>
      {isPlanning && (
        <Dialog title="Plan" size="wide" onClose={() => setPlanning(false)}>
          <SyncPlan {...{ environment, process, files }} />
          <div className="row end">
            <Button onClick={() => setPlanning(false)}>Back</Button>
            {deploy && (
              <Button
                variant="primary"
                icon={Rocket}
                need={{ permission: "process.apply", environment, process }}
                onClick={() => {
                  onClose();
                  deploy();
                }}
              >
                Deploy
              </Button>
            )}
          </div>
        </Dialog>
      )}
    </Dialog>
  );
}
