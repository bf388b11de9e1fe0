import { useState } from "react";
import type { ReactNode } from "react";
import { Button } from "./Button";
import type { ButtonProps } from "./Button";

/** A button that opens a dialog. The dialog's fields start afresh each time. */
export function DialogButton(props: ButtonProps & { dialog: (close: () => void) => ReactNode }) {
  const { dialog, ...button } = props;
  const [isOpen, setOpen] = useState(false);
  return (
    <>
      <Button {...button} onClick={() => setOpen(true)} />
      {isOpen && dialog(() => setOpen(false))}
    </>
  );
}
