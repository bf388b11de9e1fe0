import { useMutation } from "@tanstack/react-query";
import { Upload } from "lucide-react";
import { Fragment, useRef, useState } from "react";
import { request } from "@/api/client";
import type { Schema } from "@/api/client";
import { useDeployedFiles } from "@/designer/forms/useDeployedFiles";
import { toBase64 } from "@/designer/samples/previewFile";
import { ConnectionForm } from "@/pages/connections/form/ConnectionForm";
import { secretsStored } from "@/pages/connections/form/secrets";
import { Button, CancelButton, Checkbox, Dialog, ErrorNotice, Notice, TextField } from "@/ui";
import { plural } from "@/ui/format";
import { NAME, NAME_RULE } from "../files";
import { readSettings, withConnection } from "./connections";
import type { Workspace } from "./workspace";

const NOTES_SHOWN = 20;

function words(text: string): string[] {
  return text
    .split(",")
    .map((word) => word.trim())
    .filter(Boolean);
}

interface Props {
  workspace: Workspace;
  onClose: () => void;
}

interface ProposalsProps {
  proposals: Schema<"ImportProposal">[];
  isBusy: boolean;
  onConfirm: (names: string[]) => void;
}

/** List the guesses of an import, each with the steps that confirming it changes. */
function Proposals({ proposals, isBusy, onConfirm }: ProposalsProps) {
  const [checked, setChecked] = useState<string[]>([]);
  const open = proposals.filter((each) => !each.is_confirmed).map((each) => each.name);
  const chosen = checked.filter((name) => open.includes(name));
  return (
    <>
      <h3>Proposals</h3>
      <p className="muted">
        These are guesses from names. Check each in the API's documentation before you confirm it. A
        deployed process changes only when you deploy it with this import.
      </p>
      {proposals.map(({ name, description, is_confirmed, steps }) => (
        <Fragment key={name}>
          {is_confirmed ? (
            <Notice tone="success">{`Confirmed ${name}: ${description}`}</Notice>
          ) : (
            <Checkbox
              label={`${name}: ${description}`}
              checked={chosen.includes(name)}
              onChange={(isOn) =>
                setChecked(isOn ? [...chosen, name] : chosen.filter((each) => each !== name))
              }
            />
          )}
          {steps.map((step) => (
            <small key={step}>{step}</small>
          ))}
        </Fragment>
      ))}
      {open.length > 0 && (
        <div className="row end">
          <Button
            busy={isBusy}
            disabledReason={chosen.length ? "" : "Select a proposal first."}
            onClick={() => onConfirm(chosen)}
          >
            Confirm selected
          </Button>
        </div>
      )}
    </>
  );
}

interface ImportedProps extends Props {
  result: Schema<"ImportedConnector"> & { name: string; hasNewConnection: boolean };
  onBack: () => void;
  /** Import the same description again, and accept these proposals. */
  confirm: (names: string[]) => Promise<Schema<"ImportedConnector">>;
}

/** Report an import, and ask for what a description cannot contain, such as the API key. */
function Imported({ workspace, result, onBack, confirm, onClose }: ImportedProps) {
  const { environment, files, edit } = workspace;
  const { name } = result;
  const finish = useMutation({ mutationFn: () => secretsStored(files), onSuccess: onClose });
  const [proposals, setProposals] = useState(result.proposals ?? []);
  const confirming = useMutation({
    mutationFn: confirm,
    onSuccess: (next) => setProposals(next.proposals ?? []),
  });
  const notes = [...result.changes, ...result.unsupported];
  return (
    <>
      <Notice tone="success">
        Imported {plural(result.operations, "operation")}. To use one, choose Add step and search
        for {name}.
      </Notice>
      {notes.slice(0, NOTES_SHOWN).map((note) => (
        <small key={note}>{note}</small>
      ))}
      {notes.length > NOTES_SHOWN && <small>and {notes.length - NOTES_SHOWN} more</small>}
      {result.hasNewConnection && (
        <>
          <h3>Connection {name}</h3>
          <ConnectionForm
            {...{ environment, files, name }}
            connector={String(readSettings(result.connection).connector)}
            onChange={(next) => edit(() => ({ files: next }))}
          />
        </>
      )}
      {proposals.length > 0 && (
        <Proposals
          proposals={proposals}
          isBusy={confirming.isPending}
          onConfirm={confirming.mutate}
        />
      )}
      <ErrorNotice error={confirming.error ?? finish.error} />
      <div className="row end">
        <Button onClick={onBack}>Import again</Button>
        <Button autoFocus variant="primary" busy={finish.isPending} onClick={() => finish.mutate()}>
          Done
        </Button>
      </div>
    </>
  );
}

/** Add a connector to the draft from an API description, with a connection if it has none. */
export function ImportApiDialog(props: Props) {
  const { environment, process, files, edit } = props.workspace;
  const deployed = useDeployedFiles(environment);
  const input = useRef<HTMLInputElement>(null);
  const [name, setName] = useState("");
  const [operations, setOperations] = useState("");
  const [tags, setTags] = useState("");
  const all = { ...deployed.files, ...files };
  const [own, path] = [`connectors/${name}.yaml`, `connections/${name}.yaml`];
  async function translate(file: File, confirm: string[]) {
    const selection = { operations: words(operations), tags: words(tags) };
    const processes = Object.fromEntries(
      Object.entries(all).filter(
        ([each, text]) => each.startsWith("processes/") && text.includes(`${name}.`),
      ),
    );
    const [base64, previous] = [await toBase64(file), all[own] ?? ""];
    return request("post", "/connectors/import", {
      body: { name, base64, previous, confirm, processes, ...selection },
    });
  }
  async function confirm(names: string[]) {
    const next = await translate(upload.variables!, names);
    edit(({ files }) => ({ files: { ...files, [own]: next.connector } }));
    return next;
  }
  const upload = useMutation({
    mutationFn: async (file: File) => {
      const result = await translate(file, []);
      const settings = readSettings(result.connection);
      const connection = { name, path, settings, address: result.addresses };
      edit(({ files }) => {
        const added = { ...files, [own]: result.connector };
        return { files: path in all ? added : withConnection(added, environment, connection) };
      });
      return { ...result, name, hasNewConnection: !(path in all) };
    },
  });
  const result = upload.data;
  const nameError = name && !NAME.test(name) ? NAME_RULE : "";
  if (result) {
    return (
      <Dialog
        title="Import an API"
        size={result.hasNewConnection || result.proposals?.length ? "wide" : "normal"}
        isUnsaved={false}
        onClose={props.onClose}
      >
        <Imported {...props} result={result} onBack={upload.reset} confirm={confirm} />
      </Dialog>
    );
  }
  return (
    <Dialog title="Import an API" onClose={props.onClose}>
      <p className="muted">
        The operations of an OpenAPI, OData or WSDL description become steps of this draft.
      </p>
      <TextField
        label="Name"
        placeholder="shop"
        hint="The prefix of its steps, and the name of its connection."
        error={nameError}
        autoFocus
        value={name}
        onChange={setName}
      />
      <TextField
        label="Operations"
        placeholder="All, or for example getOrder, list*"
        value={operations}
        onChange={setOperations}
      />
      <TextField label="Tags" placeholder="For example orders" value={tags} onChange={setTags} />
      <input
        ref={input}
        type="file"
        aria-label="API description"
        hidden
        onChange={({ target }) => {
          if (target.files?.[0]) upload.mutate(target.files[0]);
          target.value = "";
        }}
      />
      <ErrorNotice error={upload.error} />
      <div className="row end">
        <CancelButton />
        <Button
          variant="primary"
          icon={Upload}
          need={{ permission: "draft.save", environment, process }}
          disabledReason={name ? nameError : "Enter a name first."}
          busy={upload.isPending || deployed.isLoading}
          onClick={() => input.current?.click()}
        >
          Choose file
        </Button>
      </div>
    </Dialog>
  );
}
