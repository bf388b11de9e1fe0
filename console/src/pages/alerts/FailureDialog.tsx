import { BellRing } from "lucide-react";
import { useState } from "react";
import { ApiError, request } from "@/api/client";
import { useAction, useRead } from "@/api/queries";
import { newCredentialName, storeSecret, watchNewSecrets } from "@/pages/connections/form/secrets";
import { findConnection } from "@/pages/design/draft/connections";
import type { Connection } from "@/pages/design/draft/connections";
import { ensureEnvironment } from "@/pages/environments/NewEnvironment";
import type { Fields } from "@/process/document";
import { Button, Checkbox, Dialog, ErrorNotice, Notice, Select, TextField, toast } from "@/ui";
import { DialogButton } from "@/ui/DialogButton";
import {
  CHANNELS,
  covers,
  describe,
  EMPTY_DESTINATION,
  routeFiles,
  routeName,
  switchedOff,
} from "./failureRoutes";
import type { Destination, Route } from "./failureRoutes";

interface Scope {
  environment: string;
  process: string;
}

export const FAILURE_TITLE = "Tell me when it fails";
const RATE = { limit: 20, per: "1h" };

export function FailureButton(scope: Scope) {
  return (
    <DialogButton
      icon={BellRing}
      need={{ permission: "process.apply", environment: scope.environment }}
      dialog={(close) => <FailureDialog {...scope} onClose={close} />}
    >
      {FAILURE_TITLE}
    </DialogButton>
  );
}

/** Deploy a route with its connection. Returns false if the change waits for an approval. */
async function deploy(environment: string, connection: Connection, route: Fields, isNew = false) {
  try {
    await request("put", "/connections/{environment}/{connection}", {
      path: { environment, connection: connection.name },
      body: { files: routeFiles(environment, connection, route), is_new: isNew },
    });
    return true;
  } catch (error) {
    if (!(error instanceof ApiError) || error.problem.code !== "approval_required") throw error;
    toast("Approval requested. Nothing changes until another user approves.");
    return false;
  }
}

async function sendTest(environment: string, route: string) {
  const { items } = await request("post", "/routes/{environment}/{route}/test", {
    path: { environment, route },
    body: {},
  });
  if (items.some(({ result }) => result === "ok")) return;
  const cause = items[0]?.error ?? "no node could send it";
  throw new Error(`The destination is saved, but its test message failed: ${cause}`);
}

/** Send a process's failures to a destination, and show where they already go. */
export function FailureDialog({ environment, process, onClose }: Scope & { onClose: () => void }) {
  const query = useRead("/routes", { query: { environment } });
  const routes = query.data?.items.filter((route) => covers(route, process)) ?? [];
  const [destination, setDestination] = useState(EMPTY_DESTINATION);
  const [isForAll, setForAll] = useState(false);
  const [quotesErrors, setQuotesErrors] = useState(true);
  const name = routeName(isForAll ? undefined : process);
  const existing = routes.find(({ route }) => route === name);
  const isOwn = ({ route, connection, alerts }: Route) =>
    [routeName(), routeName(process)].includes(route) && connection === route && !alerts.length;

  const save = useAction(async () => {
    if (existing && !isOwn(existing))
      throw new Error(
        `${environment} uses the route ${name} for something else. Add “failures: true” to it in the environment file.`,
      );
    const credential = newCredentialName(name, destination.by);
    const { connection, route, secret } = describe(destination, name, credential);
    const settings = {
      ...route,
      failures: true,
      ...(!isForAll && { processes: [process] }),
      ...(!quotesErrors && { error_messages: false }),
      rate: RATE,
    };
    const { items } = await request("get", "/environments", {});
    if (!items.some((each) => each.environment === environment))
      await ensureEnvironment(environment);
    const discardSecrets = watchNewSecrets();
    if (secret) await storeSecret(environment, credential, secret);
    const isDeployed = await deploy(environment, connection, settings, !existing).catch(
      (error: unknown) => {
        if (error instanceof ApiError && error.status >= 400 && error.status < 500)
          discardSecrets([]);
        throw error;
      },
    );
    if (isDeployed) {
      await sendTest(environment, name);
      toast("Failures will be reported. A test message was delivered.");
    }
    onClose();
  });
  const switchOff = useAction(async (route: Route) => {
    const { files } = await request("get", "/environments/{environment}/connections", {
      path: { environment },
    });
    await deploy(
      environment,
      findConnection(files, environment, route.connection)!,
      switchedOff(route),
    );
  });

  return (
    <Dialog title={FAILURE_TITLE} onClose={onClose}>
      <form
        className="stack"
        onSubmit={(event) => {
          event.preventDefault();
          event.stopPropagation();
          save.mutate();
        }}
      >
        <p className="muted">
          When {process} fails in {environment}, you get the cause and a link. Failures in quick
          succession arrive as one message, with their number.
        </p>
        {routes
          .filter(({ failures }) => failures)
          .map((route) => (
            <Notice key={route.route}>
              <div className="row spread">
                Failures go to {CHANNELS[route.by]} ({route.route}).
                {isOwn(route) && (
                  <Button small busy={switchOff.isPending} onClick={() => switchOff.mutate(route)}>
                    {route.processes?.length ? "Switch off" : "Switch off for all processes"}
                  </Button>
                )}
              </div>
            </Notice>
          ))}
        <DestinationFields value={destination} onChange={setDestination} />
        <Checkbox
          label="Include the error message, which may quote data"
          checked={quotesErrors}
          onChange={setQuotesErrors}
        />
        <Checkbox
          label={`Report every process in ${environment}`}
          checked={isForAll}
          onChange={setForAll}
        />
        <ErrorNotice error={save.error ?? switchOff.error ?? query.error} />
        <div className="row end">
          <Button onClick={onClose}>Cancel</Button>
          <Button type="submit" variant="primary" busy={save.isPending} disabled={!query.data}>
            {existing?.failures ? "Replace" : "Save"} and send a test
          </Button>
        </div>
      </form>
    </Dialog>
  );
}

function DestinationFields({
  value,
  onChange,
}: {
  value: Destination;
  onChange: (value: Destination) => void;
}) {
  const bind = (key: keyof Destination) => ({
    value: value[key],
    onChange: (text: string) => onChange({ ...value, [key]: text }),
  });
  const password = { type: "password", autoComplete: "new-password", ...bind("secret") };
  return (
    <>
      <Select
        label="Send to"
        value={value.by}
        options={Object.entries(CHANNELS).map(([by, label]) => ({ value: by, label }))}
        onChange={(by) => onChange({ ...value, by, secret: "" })}
      />
      {value.by === "mail" ? (
        <>
          <TextField
            label="Recipients"
            hint="Separate addresses with commas."
            type="email"
            multiple
            required
            {...bind("to")}
          />
          <TextField label="Sender" type="email" required {...bind("from")} />
          <TextField
            label="Mail server"
            hint="A host and a port, such as mail.example.com:587."
            pattern="[^\s\/@]+"
            required
            {...bind("server")}
          />
          <TextField label="User" required={!!value.secret} {...bind("user")} />
          <TextField label="Password" required={!!value.user} {...password} />
        </>
      ) : value.by === "pagerduty" ? (
        <TextField label="Integration key" required {...password} />
      ) : (
        <TextField
          label="Webhook URL"
          hint="It is stored as a credential."
          type="url"
          pattern="https?://.+"
          autoComplete="off"
          required
          {...bind("secret")}
        />
      )}
    </>
  );
}
