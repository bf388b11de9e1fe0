import { FilePlus } from "lucide-react";
import { useEffect, useMemo, useRef, useState } from "react";
import { useLocation } from "wouter";
import { request } from "@/api/client";
import { useAction, useRead } from "@/api/queries";
import { useCaller, useCan } from "@/app/session";
import { secretsStored, watchNewSecrets } from "@/pages/connections/form/secrets";
import { ensureEnvironment } from "@/pages/environments/NewEnvironment";
import { ORDER_TO_CASH, TEMPLATES } from "@/templates/catalog";
import type { Template } from "@/templates/catalog";
import {
  Button,
  CancelButton,
  Dialog,
  ErrorNotice,
  Loaded,
  Select,
  TextField,
  useUnsaved,
} from "@/ui";
import { NAME, NAME_RULE, without } from "../../files";
import type { Files } from "../../files";
import { templateExamples } from "../../templateExamples";
import { hasSync } from "../../sync/requests";
import styles from "../processes.module.css";
import { BusinessKeyField, chosenKey } from "./BusinessKeyField";
import { ConnectionsStep } from "./ConnectionsStep";
import { withLocalZone } from "./localZone";
import { STARTERS } from "./ownData";
import { businessKeys, templateFiles, withBusinessKey } from "./templateFiles";

const USUAL_ENVIRONMENT = "dev";
const PRODUCTION = /^(prod|live)/i;
const BLANK: Template = {
  id: "",
  title: "Blank",
  icon: FilePlus,
  summary: "Start with a manual trigger, and add your own steps.",
};
const OFFERED = [BLANK, ...TEMPLATES, ORDER_TO_CASH];

interface Props {
  /** The environment to suggest. */
  environment: string;
  /** The ID of the template to preselect. */
  template: string;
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
  const [template, setTemplate] = useState(
    OFFERED.find(({ id }) => id === props.template) ?? BLANK,
  );
  const [typedName, setTypedName] = useState<string>();
  const [typedKey, setTypedKey] = useState<string>();
  const [chosen, setChosen] = useState(
    [props.environment, USUAL_ENVIRONMENT, ...environments].find((each) =>
      environments.includes(each),
    ) ?? "",
  );
  const [typed, setTyped] = useState(environments.length ? "" : USUAL_ENVIRONMENT);
  const [isConnecting, setConnecting] = useState(false);
  /** The choices that the connection forms were opened for. Going back keeps their entries. */
  const [opened, setOpened] = useState("");
  useUnsaved(opened ? true : undefined);
  const [environment, process] = [chosen || typed, typedName ?? template.id];
  const subject = { environment, process, owner };
  const choices = [template.id, environment, process].join(" ");
  const isFlow = template === ORDER_TO_CASH;
  const offered = useMemo(
    () => (TEMPLATES.includes(template) ? businessKeys(template.id) : undefined),
    [template],
  );
  const key = typedKey ?? offered?.[0]?.expression ?? "";
  // Such a template has no key to offer until it knows the user's data.
  const asksForKey = !isFlow && !STARTERS[template.id];
  const isTaken =
    !isFlow &&
    props.deployed.some((each) => each.environment === environment && each.process === process);
  const [isFirst] = useState(!environments.length);
  const createsDevelopment =
    isFirst &&
    !chosen &&
    !PRODUCTION.test(environment) &&
    can({ permission: "process.apply", environment });
  const connections = useRef<HTMLDivElement>(null);
  useEffect(() => {
    if (isConnecting) connections.current?.focus();
  }, [isConnecting]);
  const created = useRef<Files[]>([]);
  useEffect(() => {
    const [discardSecrets, kept] = [watchNewSecrets(), created.current];
    return () => discardSecrets(kept);
  }, []);
  const create = useAction(async (entered: Files) => {
    let files = asksForKey ? withBusinessKey(entered, process, chosenKey(key, offered)) : entered;
    files = withLocalZone(files, process);
    const maySample = can({ permission: "payload.read", environment, process });
    if (!maySample) files = without(files, `tests/${process}.yaml`);
    const sample_data =
      maySample && template !== BLANK ? templateExamples(files, process) : undefined;
    await secretsStored(files);
    created.current.push(files);
    const body = { environment, process, files, sample_data };
    const { id } = await request("post", "/drafts", { body });
    navigate(`/drafts/${id}${hasSync(body) ? "?step=sync" : ""}`);
  });
  const proceed = useAction(async () => {
    if (createsDevelopment) await ensureEnvironment(environment);
    if (isFlow) return navigate(`/processes/order-to-cash?${new URLSearchParams({ environment })}`);
    if (template === BLANK) return create.mutate(templateFiles(undefined, subject));
    setOpened(choices);
    setConnecting(true);
  });
  const form = (
    <form
      className="stack"
      onSubmit={(event) => {
        event.preventDefault();
        proceed.mutate();
      }}
    >
      <div className={styles.templates} role="radiogroup" aria-label="Start from">
        {OFFERED.map((each) => (
          <label key={each.id}>
            <each.icon size={30} aria-hidden />
            <strong>{each.title}</strong>
            <input
              type="radio"
              name="template"
              checked={each === template}
              onChange={() => {
                setTemplate(each);
                setTypedKey(undefined);
              }}
            />
            <small>{each.summary}</small>
          </label>
        ))}
      </div>
      <div className={styles.naming}>
        {!isFlow && (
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
            onChange={setTypedName}
          />
        )}
        {asksForKey && <BusinessKeyField offered={offered} value={key} onChange={setTypedKey} />}
        {environments.length > 0 && (
          <Select
            label="Environment"
            hint="Nothing runs there until you deploy."
            value={chosen}
            onChange={setChosen}
            options={[...environments, { value: "", label: "New environment…" }]}
          />
        )}
        {!chosen && (
          <TextField
            label="New environment"
            hint={
              createsDevelopment
                ? "It is created for development, so it records each step’s data."
                : "The first deployment creates the environment."
            }
            required
            pattern="[A-Za-z0-9][\w.\-]{0,62}"
            title="Use up to 63 letters, digits, dots, hyphens and underscores."
            value={typed}
            onChange={setTyped}
          />
        )}
      </div>
      <ErrorNotice error={proceed.error ?? create.error} />
      <div className="row end">
        <CancelButton />
        <Button
          type="submit"
          variant="primary"
          need={{ permission: "draft.create", environment, process, anywhere: true }}
          disabled={isTaken}
          busy={proceed.isPending || create.isPending}
        >
          {template === BLANK ? "Create draft" : "Next"}
        </Button>
      </div>
    </form>
  );
  return (
    <>
      {!isConnecting && form}
      {opened === choices && (
        <div ref={connections} tabIndex={-1} className={styles.step} hidden={!isConnecting}>
          <ConnectionsStep
            {...{ template, subject }}
            error={create.error}
            isBusy={create.isPending}
            onBack={() => setConnecting(false)}
            onCreate={create.mutate}
          />
        </div>
      )}
    </>
  );
}
