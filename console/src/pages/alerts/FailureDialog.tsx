import { BellRing } from "lucide-react";
import { useState } from "react";
import { request } from "@/api/client";
import { useAction, useRead } from "@/api/queries";
import { findConnection } from "@/pages/design/draft/connections";
import { Button, CancelButton, Checkbox, Dialog, ErrorNotice, Notice, toast } from "@/ui";
import { DialogButton } from "@/ui/DialogButton";
import { DestinationFields } from "./DestinationFields";
import { CHANNELS, covers, EMPTY_DESTINATION, routeName, switchedOff } from "./failureRoutes";
import type { Route } from "./failureRoutes";
import { deployRoute, saveRoute, sendTest } from "./routeActions";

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

/** Send a process's failures to a destination, and show where they already go. */
export function FailureDialog({ environment, process, onClose }: Scope & { onClose: () => void }) {
  const query = useRead("/routes", { query: { environment } });
  const routes = query.data?.items.filter((route) => covers(route, process)) ?? [];
  const [destination, setDestination] = useState(EMPTY_DESTINATION);
  const [isForAll, setForAll] = useState(false);
  const [quotesErrors, setQuotesErrors] = useState(false);
  const name = routeName(isForAll ? undefined : process);
  const existing = routes.find(({ route }) => route === name);
  const isOwn = ({ route, connection, alerts }: Route) =>
    [routeName(), routeName(process)].includes(route) && connection === route && !alerts.length;

  const save = useAction(async () => {
    if (existing && !isOwn(existing))
      throw new Error(
        `${environment} uses the route ${name} for something else. Add “failures: true” to it in the environment file.`,
      );
    const settings = {
      failures: true,
      ...(!isForAll && { processes: [process] }),
      ...(quotesErrors && { error_messages: true }),
      rate: RATE,
    };
    if (await saveRoute({ environment, name, destination, settings, isNew: !existing })) {
      await sendTest(environment, name);
      toast("Failures will be reported. A test message was delivered.");
    }
    onClose();
  });
  const switchOff = useAction(async (route: Route) => {
    const { files } = await request("get", "/environments/{environment}/connections", {
      path: { environment },
    });
    await deployRoute(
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
          When {process} fails in {environment}, you get the step, the error code and a link.
          Failures in quick succession arrive as one message, with their number.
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
          <CancelButton />
          <Button type="submit" variant="primary" busy={save.isPending} disabled={!query.data}>
            {existing?.failures ? "Replace" : "Save"} and send a test
          </Button>
        </div>
      </form>
    </Dialog>
  );
}
