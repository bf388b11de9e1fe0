import { Waypoints } from "lucide-react";
import { lazy, Suspense, useState } from "react";
import { Button } from "@/ui";
import type { MapStep } from "./MapperDialog";

const MapperDialog = lazy(() => import("./MapperDialog"));

/** The button that opens the visual mapper for a `map` step. */
export function MapperLauncher(props: MapStep) {
  const [isOpen, setOpen] = useState(false);
  return (
    <>
      <Button variant="primary" icon={Waypoints} onClick={() => setOpen(true)}>
        Open data mapper
      </Button>
      <Suspense>{isOpen && <MapperDialog {...props} onClose={() => setOpen(false)} />}</Suspense>
    </>
  );
}
