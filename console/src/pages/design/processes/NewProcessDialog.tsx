import { useState } from "react";
import { useLocation } from "wouter";
import { request } from "@/api/client";
import { useAction, useRead } from "@/api/queries";
import { useCaller, useCan } from "@/app/session";
import { Button, Dialog, ErrorNotice, Loaded, Select, TextField } from "@/ui";
import { NAME, NAME_RULE } from "../files";
import { sampleDataOfCase } from "../sampleData";
import { listCases } from "../testCases";
import styles from "./processes.module.css";
import { templateFiles, TEMPLATES } from "./templates";
import type { Template } from "./templates";

const USUAL_ENVIRONMENT = "dev";

interface Props {
  /** The environment to suggest. */
  environment: string;
  deployed: readonly { environment: string; process: string }[];
  onClose: () => void;
}

export default function NewProcessDialog(props: Props) {
  const can = useCan();
  return (
    <Dialog title="New process" size="wide" onClose={props.onClose}>
      <Loaded query={useRead("/environments")}>
        {({ items }) => (
          <NewProcessForm
            {...props}
            environments={items
              .toSorted((a, b) => a.promotion_rule.length - b.promotion_rule.length)
              .map(({ environment }) => environment)
              .filter((environment) =>
                can({ permission: "draft.create", environment, anywhere: true }),
              )}
          />
        )}
      </Loaded>
    </Dialog>
  );
}

function NewProcessForm({ environments, ...props }: Props & { environments: string[] }) {
  const can = useCan();
  const owner = useCaller().name;
  const [, navigate] = useLocation();
  const [template, setTemplate] = useState<Template>(TEMPLATES[0]);
  const [process, setProcess] = useState("");
  const [chosen, setChosen] = useState(
    [props.environment, USUAL_ENVIRONMENT, ...environments].find((each) =>
      environments.includes(each),
    ) ?? "",
  );
  const [typed, setTyped] = useState(environments.length ? "" : USUAL_ENVIRONMENT);
  const environment = chosen || typed;
  const isTaken = props.deployed.some(
    (each) => each.environment === environment && each.process === process,
  );
  const create = useAction(async () => {
    const subject = { environment, process, owner };
    let files = templateFiles(template, subject);
    let [example] = listCases(files);
    if (!can({ permission: "payload.read", environment, process })) {
      files = templateFiles({ ...template, cases: undefined }, subject);
      example = undefined;
    }
    const sample_data = example && sampleDataOfCase(example.fields);
    const body = { environment, process, files, sample_data };
    navigate(`/drafts/${(await request("post", "/drafts", { body })).id}`);
  });
  return (
    <form
      className="stack"
      onSubmit={(event) => {
        event.preventDefault();
        create.mutate();
      }}
    >
      <div className={styles.templates} role="radiogroup" aria-label="Start from">
        {TEMPLATES.map((each) => (
          <label key={each.title}>
            <each.icon size={34} aria-hidden />
            <strong>{each.title}</strong>
            <input
              type="radio"
              name="template"
              checked={each === template}
              onChange={() => setTemplate(each)}
            />
            <span>{each.summary}</span>
            <small>{each.needs}</small>
          </label>
        ))}
      </div>
      <div className="columns">
        <TextField
          label="Name"
          placeholder="sync-orders"
          hint={NAME_RULE}
          error={isTaken ? `${environment} already has this process. Choose another name.` : ""}
          required
          autoFocus
          pattern={NAME.source.replace("9-]", "9\\-]")}
          title={NAME_RULE}
          value={process}
          onChange={setProcess}
        />
        {environments.length > 0 && (
          <Select
            label="Environment"
            hint="Nothing runs there until you deploy the draft."
            value={chosen}
            onChange={setChosen}
            options={[...environments, { value: "", label: "New environment…" }]}
          />
        )}
        {!chosen && (
          <TextField
            label="New environment"
            hint="The first deployment creates the environment."
            required
            pattern="[A-Za-z0-9][\w.\-]{0,62}"
            title="Use up to 63 letters, digits, dots, hyphens and underscores."
            value={typed}
            onChange={setTyped}
          />
        )}
      </div>
      <ErrorNotice error={create.error} />
      <div className="row end">
        <Button onClick={props.onClose}>Cancel</Button>
        <Button
          type="submit"
          variant="primary"
          need={{ permission: "draft.create", environment, process, anywhere: true }}
          disabled={isTaken}
          busy={create.isPending}
        >
          Create draft
        </Button>
      </div>
    </form>
  );
}
