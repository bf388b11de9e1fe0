import { LogIn } from "lucide-react";
import { useEffect, useRef } from "react";
import { Prose } from "@/designer/forms/Hint";
import { ApplicationForm } from "@/pages/connections/applications/ApplicationForm";
import { describeTesting } from "@/pages/connections/applications/profiles";
import { secretsStored, watchNewSecrets } from "@/pages/connections/form/secrets";
import { addressOf, withConnection } from "@/pages/design/draft/connections";
import type { Connection } from "@/pages/design/draft/connections";
import type { Files } from "@/pages/design/files";
import { Card, Dialog, Notice, Select, TextField } from "@/ui";
import { DialogButton } from "@/ui/DialogButton";
import type { Part, Side } from "./sides";
import type { Choices } from "./useChoices";

interface Props {
  role: "shop" | "erp";
  parts: readonly Part[];
  side?: Side;
  choices: Choices;
  choose: (change: Choices) => void;
}

const LABELS = { shop: "Shop", erp: "ERP" };
const TITLES = { shop: "Your shop", erp: "Your ERP" };

/** Choose the shop or the ERP, sign in to it, and answer its questions. */
export function SideCard({ role, parts, side, choices, choose }: Props) {
  const testing = side && describeTesting(side.application);
  const onSave = (connection: Connection) =>
    choose({ connections: { ...choices.connections, [connection.name]: connection } });
  return (
    <Card title={TITLES[role]}>
      <div className="stack" role="group" aria-label={TITLES[role]}>
        <Select
          label={LABELS[role]}
          hint={side?.note && <Prose text={side.note} />}
          value={side?.name ?? ""}
          options={[
            { value: "", label: "Choose…", disabled: true },
            ...parts.map(({ name, title }) => ({ value: name, label: title })),
          ]}
          onChange={(name) => choose({ [role]: name })}
        />
        {testing?.isWarning && (
          <Notice tone="warning">{testing.text} Start with a test account.</Notice>
        )}
        {side?.values.map(({ name, title, description, example, default: fallback }) => (
          <TextField
            key={name}
            label={title}
            hint={description && <Prose text={description} />}
            placeholder={fallback || example}
            value={choices.values?.[name] ?? ""}
            onChange={(value) => choose({ values: { ...choices.values, [name]: value } })}
          />
        ))}
        {side && <SignIn {...{ side, onSave }} />}
      </div>
    </Card>
  );
}

interface SignInProps {
  side: Side;
  onSave: (connection: Connection) => void;
}

function SignIn({ side, onSave }: SignInProps) {
  const { name, title, environment, connection } = side;
  if (side.isNameTaken) {
    return (
      <Notice tone="danger">
        The template needs the connection name {name}, which {environment} uses for something else.
        Start again in another environment.
      </Notice>
    );
  }
  return (
    <div className="row spread">
      {connection && (
        <p>
          {side.isDeployed ? `The existing connection ${name} leads to ` : "Connects to "}
          <code>{addressOf(connection)}</code>
        </p>
      )}
      {!side.isDeployed && (
        <DialogButton
          icon={LogIn}
          variant={connection ? undefined : "primary"}
          dialog={(onClose) => <SignInDialog {...{ side, onSave, onClose }} />}
        >
          {connection ? "Sign in again" : `Sign in to ${title}`}
        </DialogButton>
      )}
    </div>
  );
}

function SignInDialog({ side, onSave, onClose }: SignInProps & { onClose: () => void }) {
  const { application, ownProfile, environment, name } = side;
  const saved = useRef<Files[]>([]);
  useEffect(() => {
    const [discardUnused, kept] = [watchNewSecrets(), saved.current];
    return () => discardUnused(kept);
  }, []);
  async function save(connection: Connection) {
    const files = withConnection({}, environment, connection);
    await secretsStored(files);
    saved.current.push(files);
    onSave(connection);
    onClose();
  }
  return (
    <Dialog title={`Sign in to ${side.title}`} size="wide" onClose={onClose}>
      <ApplicationForm
        {...{ application, ownProfile, environment, name }}
        nameError=""
        onSave={save}
      />
    </Dialog>
  );
}
