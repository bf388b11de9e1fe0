import { useState } from "react";
import { request } from "@/api/client";
import { useAction } from "@/api/queries";
import { Button, CancelButton, Dialog, ErrorNotice, TextField, toast } from "@/ui";
import { DestinationFields } from "./DestinationFields";
import { EMPTY_DESTINATION } from "./failureRoutes";
import { saveRoute, sendTest } from "./routeActions";

interface Props {
  environment: string;
  /** The name to propose. */
  name: string;
  onCreated: (name: string) => void;
  onClose: () => void;
}

/** Create a route that receives only the messages of the steps that name it. */
export function NewRouteDialog({ environment, onCreated, onClose, ...props }: Props) {
  const [name, setName] = useState(props.name);
  const [destination, setDestination] = useState({ ...EMPTY_DESTINATION, by: "mail" });
  // After a failed test, saving again corrects the route that this dialog has created.
  const [created, setCreated] = useState<string>();
  const save = useAction(async () => {
    const isNew = name !== created;
    const { items } = await request("get", "/routes", { query: { environment } });
    if (isNew && items.some(({ route }) => route === name))
      throw new Error(`${environment} already has a route ${name}. Choose another name.`);
    const isDeployed = await saveRoute({ environment, name, destination, isNew });
    onCreated(name);
    if (isDeployed) {
      setCreated(name);
      await sendTest(environment, name);
      toast(`Created the route ${name}. A test message was delivered.`);
    }
    onClose();
  });
  return (
    <Dialog title="New notification route" onClose={onClose}>
      <form
        className="stack"
        onSubmit={(event) => {
          event.preventDefault();
          event.stopPropagation();
          save.mutate();
        }}
      >
        <p className="muted">
          The route is saved in {environment} at once. It receives only the messages of the steps
          that name it.
        </p>
        <TextField label="Name" required value={name} onChange={setName} />
        <DestinationFields value={destination} onChange={setDestination} />
        <ErrorNotice error={save.error} />
        <div className="row end">
          <CancelButton />
          <Button type="submit" variant="primary" busy={save.isPending}>
            Save and send a test
          </Button>
        </div>
      </form>
    </Dialog>
  );
}
