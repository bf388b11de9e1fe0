import { lazy, Suspense } from "react";

const CorrectionsDialog = lazy(() => import("./CorrectionsDialog"));

/** Load the grid of corrections when it is first opened. */
export function Corrections(props: { ids: string[]; onClose: () => void }) {
  return (
    <Suspense>
      <CorrectionsDialog {...props} />
    </Suspense>
  );
}
