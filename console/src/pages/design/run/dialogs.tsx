/** Dialogs that edit a run's data, or save it as a test case. */

import { useState } from "react";
import type { ReactNode } from "react";
import { parseJson } from "@/api/json";
import { useDeployedFiles } from "@/designer/forms/useDeployedFiles";
import { valueAt } from "@/process/document";
import { EditError, withValue } from "@/process/edit";
import type { Fields } from "@/process/document";
import { Button, CancelButton, Dialog, TextArea, TextField, toast } from "@/ui";
import { JsonField } from "@/ui/JsonField";
import type { Workspace } from "../draft/workspace";
import { environmentPath, fieldsAt, overlay } from "../files";
import { listCases, withCase } from "../testCases";
import { expectationOf, findStep, pinName } from "./outcome";
import type { Run, Runner } from "./useRunner";

interface Closable {
  onClose: () => void;
}

interface FormProps extends Closable {
  title: string;
  confirm: string;
  size?: "wide";
  onSubmit: () => void;
  children: ReactNode;
}

export function FormDialog({ confirm, onSubmit, children, ...dialog }: FormProps) {
  return (
    <Dialog {...dialog}>
      <form
        className="stack"
        onSubmit={(event) => {
          event.preventDefault();
          try {
            onSubmit();
            dialog.onClose();
          } catch (error) {
            if (!(error instanceof EditError)) throw error;
            toast(error.message, "danger");
          }
        }}
      >
        {children}
        <div className="row end">
          <CancelButton />
          <Button type="submit" variant="primary">
            {confirm}
          </Button>
        </div>
      </form>
    </Dialog>
  );
}

function useJsonText(initial: unknown) {
  const [value, onChange] = useState(JSON.stringify(initial, null, 2) ?? "");
  const read = () => (value.trim() ? parseJson(value) : undefined);
  return [{ value, onChange, autoFocus: true, rows: 10 }, read] as const;
}

function exampleFor(type = ""): unknown {
  if (type.startsWith("http.")) return { status: 200, body: {} };
  return type === "approval" ? "approve" : [[{}]];
}

/** Edit a step's pinned response. If the last run stopped for lack of it, run again. */
export function PinDialog({ runner, name, onClose }: Closable & { runner: Runner; name: string }) {
  const { model, data, run } = runner;
  const missing = run?.outcome.missing_response;
  const isAwaited = missing && pinName(model, missing.step) === name;
  const example = isAwaited ? missing.example : exampleFor(findStep(model, name)?.type);
  const [field, read] = useJsonText(valueAt(data.answers, [name]) ?? example);
  return (
    <FormDialog
      title={`Pinned response of ${name}`}
      confirm={isAwaited ? "Pin and run" : "Pin response"}
      onClose={onClose}
      onSubmit={() => {
        const answers = withValue(data.answers ?? {}, [name], read()) as Fields;
        const next = runner.remember({ answers });
        if (isAwaited) runner.start.mutate({ until: run?.body.until ?? undefined, data: next });
      }}
    >
      <p className="muted">A draft run contacts no other system. The step gets this instead.</p>
      <JsonField
        {...field}
        label="Response"
        hint='A list gives one response per call. {"error": "permanent"} simulates a failure.'
      />
    </FormDialog>
  );
}

export function ContextDialog({ runner, onClose }: Closable & { runner: Runner }) {
  const [field, read] = useJsonText(runner.data.context?.trigger ?? runner.data.sample?.trigger);
  return (
    <FormDialog
      title="Trigger data"
      confirm="Save"
      onClose={onClose}
      onSubmit={() => runner.remember({ context: { ...runner.data.context, trigger: read() } })}
    >
      <JsonField
        {...field}
        label="Value of $trigger"
        hint='For example, {"path": {"order": "7"}} for a listener with a path parameter.'
      />
    </FormDialog>
  );
}

interface SaveCaseProps extends Closable {
  workspace: Workspace;
  run: Run;
  onSaved: () => void;
}

export function SaveCaseDialog({ workspace, run, onSaved, onClose }: SaveCaseProps) {
  const { environment, process, files, edit } = workspace;
  const [name, setName] = useState("");
  const deployed = useDeployedFiles(environment).files;
  const isTaken = listCases(files).some((each) => each.name === name.trim());

  function save() {
    const { documents, trigger, signals, tables, at, ...body } = run.body;
    // A test case has no environment, so it needs its own copy of the values that the run read.
    const settings = overlay(deployed, files, environment)[environmentPath(environment)];
    const sources = Object.values(files).filter((text) => text.includes("$environment"));
    const values = Object.entries({ ...fieldsAt(settings, ["values"]), ...body.values }).filter(
      ([key]) => sources.some((text) => text.includes(key)),
    );
    const decisions = run.outcome.assumed.map((step) => [
      step,
      valueAt(findStep(run.model, step)?.data, ["choices", 0]) ?? "approve",
    ]);
    const answers = [...decisions, ...Object.entries(body.answers ?? {})];
    const fields = {
      name: name.trim(),
      input: documents,
      input_types: body.input_types,
      ...{ trigger, signals, tables, at },
      trigger_types: Object.keys(body.trigger_types ?? {}).length ? body.trigger_types : undefined,
      values: values.length ? Object.fromEntries(values) : undefined,
      answers: answers.length ? (Object.fromEntries(answers) as Fields) : undefined,
      answer_types: body.answer_types,
      expect: expectationOf(run.outcome),
    };
    edit((content) => ({ files: withCase(content.files, process, fields) }));
    onSaved();
  }

  return (
    <FormDialog
      title="Save as test case"
      confirm={isTaken ? "Replace test case" : "Save test case"}
      onSubmit={save}
      onClose={onClose}
    >
      <p className="muted">
        The test case keeps this run’s input and responses, and expects the same outcome.
      </p>
      <TextField
        label="Name"
        placeholder="sends a valid order"
        hint={isTaken && "This replaces the test case with the same name."}
        required
        pattern=".*\S.*"
        autoFocus
        value={name}
        onChange={setName}
      />
    </FormDialog>
  );
}

export function TestFileDialog(props: Closable & { workspace: Workspace; file: string }) {
  const { workspace, file, onClose } = props;
  const [text, setText] = useState(workspace.files[file] ?? "");
  return (
    <FormDialog
      title="Edit test cases"
      size="wide"
      confirm="Save"
      onClose={onClose}
      onSubmit={() => workspace.edit(({ files }) => ({ files: { ...files, [file]: text } }))}
    >
      <TextArea
        label={file}
        className="mono"
        rows={22}
        spellCheck={false}
        value={text}
        onChange={setText}
      />
    </FormDialog>
  );
}
