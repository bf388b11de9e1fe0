import { Play } from "lucide-react";
import { useState } from "react";
import { useLocation } from "wouter";
import { request } from "@/api/client";
import { parseJson } from "@/api/json";
import { useAction } from "@/api/queries";
import { SITE } from "@/api/site";
import { useCan } from "@/app/session";
import { useSiteChoice } from "@/pages/sites/places";
import {
  Button,
  Checkbox,
  Dialog,
  ErrorNotice,
  JsonView,
  Notice,
  Select,
  TextField,
  toast,
} from "@/ui";
import type { ButtonProps } from "@/ui/Button";
import { JsonField } from "@/ui/JsonField";
import { executionHref } from "./links";
import { useProcessChoices } from "./useProcessChoices";

const PERMISSION = "execution.submit";

interface Scope {
  /** If the environment or the process is left out, the dialog asks for the process. */
  environment?: string;
  process?: string;
}

/** Ask for an input, submit an execution, and open it. */
export function RunProcessButton(props: Scope & Pick<ButtonProps, "variant" | "small">) {
  const { environment, process, ...appearance } = props;
  const [isOpen, setOpen] = useState(false);
  return (
    <>
      <Button
        icon={Play}
        need={{ permission: PERMISSION, environment, process, anywhere: true }}
        onClick={() => setOpen(true)}
        {...appearance}
      >
        {environment && process ? "Run" : "Run a process"}
      </Button>
      {isOpen && <RunDialog {...{ environment, process }} onClose={() => setOpen(false)} />}
    </>
  );
}

function RunDialog({ environment, process, onClose }: Scope & { onClose: () => void }) {
  const can = useCan();
  const [, navigate] = useLocation();
  const isFixed = Boolean(environment && process);
  const [choice, setChoice] = useState(isFixed ? `${process} in ${environment}` : "");
  const [typed, setText] = useState<string>();
  const [isList, setList] = useState(false);
  const [key, setKey] = useState<string>(() => crypto.randomUUID());
  const {
    query: list,
    searchField,
    lastOptions,
  } = useProcessChoices({ environment, process: isFixed ? process : undefined });
  const deployments = new Map(
    list.data?.items
      .filter((item) => !item.deleted_at_ms && can({ permission: PERMISSION, ...item }))
      .map((item) => [`${item.process} in ${item.environment}`, item]),
  );

  const { site, field: siteField } = useSiteChoice(deployments.get(choice)?.sites);
  // Sending any input to a site needs its opt-in for payloads.
  const text = typed ?? (site || SITE ? "" : "{}");

  const run = useAction(async () => {
    const chosen = deployments.get(choice);
    if (!chosen) throw new Error(`The process ${choice} is not deployed. Deploy it first.`);
    const input = text.trim() ? parseJson(text) : undefined;
    const documents = isList && Array.isArray(input) ? input : undefined;
    // A volatile execution is not stored, so the response is the only record of its result.
    const isVolatile = chosen.durability === "volatile";
    const submitted = await request("post", "/executions", {
      body: {
        environment: chosen.environment,
        process: chosen.process,
        ...(documents ? { documents } : { input }),
      },
      query: { wait: isVolatile ? "30s" : "" },
      site,
      headers: { "idempotency-key": key },
    });
    if (isVolatile) return submitted;
    if (submitted.repeated_key) toast("This key was used before, so nothing new was started.");
    onClose();
    navigate(executionHref(submitted.execution));
  });

  return (
    <Dialog
      title={isFixed ? `Run ${choice}` : "Run a process"}
      isUnsaved={run.isSuccess ? false : undefined}
      onClose={onClose}
    >
      <form
        className="stack"
        onSubmit={(event) => {
          event.preventDefault();
          event.stopPropagation();
          run.mutate();
        }}
      >
        <p className="muted">This is a real run: its steps send requests and change data.</p>
        {searchField}
        {!isFixed && (
          <Select
            label="Process"
            hint={
              list.data && !deployments.size && !searchField
                ? "No process that you may run is deployed. Deploy one from the Processes page."
                : undefined
            }
            required
            value={choice}
            onChange={setChoice}
            options={[
              { value: "", label: "Choose a process" },
              ...[...deployments.keys()].sort(),
              ...lastOptions,
            ]}
          />
        )}
        {siteField}
        <JsonField
          label="Input"
          hint="The input document as JSON. Leave it empty to run with an empty document."
          value={text}
          onChange={setText}
        />
        {text.trimStart().startsWith("[") && (
          <Checkbox
            label="Send each item as its own document"
            checked={isList}
            onChange={setList}
          />
        )}
        <TextField
          label="Idempotency key"
          hint="Running again with the same key opens the first execution instead of starting another."
          className="mono"
          required
          pattern="[!-~]+"
          title="Use ASCII letters, digits and punctuation, without spaces."
          value={key}
          onChange={setKey}
        />
        <ErrorNotice error={run.error ?? list.error} />
        {run.data?.error && <Notice tone="danger">{run.data.error.message}</Notice>}
        {run.data?.documents && (
          <JsonView label="Result" value={run.data.documents.map(({ value }) => value)} />
        )}
        <div className="row end">
          <Button onClick={onClose}>{run.data ? "Close" : "Cancel"}</Button>
          <Button type="submit" variant="primary" busy={run.isPending || list.isPending}>
            Run
          </Button>
        </div>
      </form>
    </Dialog>
  );
}
