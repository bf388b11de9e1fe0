import { X } from "lucide-react";
import { createContext, useCallback, useContext, useState } from "react";
import type { ReactNode } from "react";
import { Dialog as AriaDialog, Heading, Modal, ModalOverlay } from "react-aria-components";
import { hubFields } from "@/api/fanout";
import { useAction } from "@/api/queries";
import { Button } from "./Button";
import type { ButtonProps } from "./Button";
import { TextField } from "./fields";
import { siteList } from "./siteNames";
import { ErrorNotice } from "./status";
import { toast, toastWaitingOrder } from "./Toasts";
import type { ToastLink } from "./Toasts";
import { InputScope, InputScopeContext, useUnsaved } from "./unsaved";

interface DialogProps {
  title: string;
  size?: "normal" | "wide" | "full";
  /** Whether closing loses input. By default, it does if the user has changed a visible field. */
  isUnsaved?: boolean;
  /** Whether only a button closes the dialog, because its content cannot be shown again. */
  isPersistent?: boolean;
  onClose: () => void;
  children: ReactNode;
}

/** Runs an action that discards the dialog's input, once the user agrees. The default closes it. */
const DismissContext = createContext<(discard?: () => void) => void>((discard) => discard?.());

/** A modal dialog, which is open for as long as it is rendered. It asks before it loses input. */
export function Dialog({ title, size, isUnsaved, isPersistent, onClose, children }: DialogProps) {
  const [scope] = useState(() => new InputScope());
  const [asked, setAsked] = useState<{ discard?: () => void }>();
  const dismiss = (discard?: () => void) =>
    scope.isUnsaved ? setAsked({ discard }) : (discard ?? onClose)();
  const watch = useCallback((element: HTMLElement | null) => scope.watch(element), [scope]);
  return (
    <ModalOverlay
      isOpen
      isKeyboardDismissDisabled={isPersistent}
      onOpenChange={() => dismiss()}
      className="overlay"
    >
      <Modal className="dialog" data-size={size}>
        <AriaDialog ref={watch}>
          <div className="row spread">
            <Heading slot="title">{title}</Heading>
            <Button
              variant="quiet"
              icon={X}
              aria-label="Close"
              data-icon-only
              onClick={() => dismiss()}
            />
          </div>
          <InputScopeContext value={scope}>
            <Unsaved isUnsaved={isUnsaved} />
            <DismissContext value={dismiss}>{children}</DismissContext>
          </InputScopeContext>
          {asked && (
            <DiscardDialog
              onKeep={() => setAsked(undefined)}
              onDiscard={() => {
                setAsked(undefined);
                (asked.discard ?? onClose)();
              }}
            >
              Your changes in “{title}” have not been saved.
            </DiscardDialog>
          )}
        </AriaDialog>
      </Modal>
    </ModalOverlay>
  );
}

function Unsaved({ isUnsaved }: Pick<DialogProps, "isUnsaved">) {
  useUnsaved(isUnsaved);
  return null;
}

/** Close the dialog or, with `onCancel`, a form in it. Like Escape, it asks before it loses input. */
export function CancelButton({
  onCancel,
  autoFocus,
}: {
  onCancel?: () => void;
  autoFocus?: boolean;
}) {
  const dismiss = useContext(DismissContext);
  return (
    // eslint-disable-next-line no-restricted-syntax -- This is the shared button.
    <Button autoFocus={autoFocus} onClick={() => dismiss(onCancel)}>
      Cancel
    </Button>
  );
}

interface DiscardProps {
  onKeep: () => void;
  onDiscard: () => void;
  /** What would be lost. */
  children: ReactNode;
}

export function DiscardDialog({ onKeep, onDiscard, children }: DiscardProps) {
  return (
    <Dialog title="Discard your changes?" onClose={onKeep}>
      <p>{children}</p>
      <div className="row end">
        <Button autoFocus onClick={onKeep}>
          Keep editing
        </Button>
        <Button variant="danger" onClick={onDiscard}>
          Discard
        </Button>
      </div>
    </Dialog>
  );
}

interface ActionProps<Value> {
  label: string;
  title: string;
  /** The label of the confirming button, if it differs from `label`. */
  confirm?: string;
  size?: DialogProps["size"];
  isDestructive?: boolean;
  requiresReason?: boolean;
  /** Disables the confirming button, for example until a plan has been shown. */
  isBlocked?: boolean;
  /** Whether the dialog has fields that resolve its errors, so that an edit clears the error. */
  clearsErrorOnEdit?: boolean;
  /** A step that the confirming button runs before `run`. It returns whether to stop there. */
  first?: { label: string; run: () => Promise<boolean> };
  run: (reason: string) => Promise<Value>;
  /** The message that confirms success. */
  done: string | ((value: Value) => string);
  /** A link after that message, to whatever the change has created. */
  doneLink?: (value: Value) => ToastLink | undefined;
  /** Renders the server's refusal, for example with links. */
  renderError?: (message: string) => ReactNode;
  /** The consequences of the change, and any further fields. */
  children?: ReactNode;
}

type Trigger = Pick<ButtonProps, "need" | "disabledReason" | "variant" | "small" | "icon">;

/** A button that asks for confirmation and a reason, and then makes a change. */
export function ActionButton<Value>(props: ActionProps<Value> & Trigger) {
  const { need, disabledReason, variant, small, icon, ...action } = props;
  const [isOpen, setOpen] = useState(false);
  return (
    <>
      <Button {...{ need, disabledReason, variant, small, icon }} onClick={() => setOpen(true)}>
        {action.label}
      </Button>
      {isOpen && <ActionDialog {...action} onClose={() => setOpen(false)} />}
    </>
  );
}

export function ActionDialog<Value>(props: ActionProps<Value> & { onClose: () => void }) {
  const { label, title, confirm, size, isDestructive, requiresReason, done, onClose } = props;
  const [reason, setReason] = useState("");
  const action = useAction(async () => {
    if (await props.first?.run()) return;
    let value: Value;
    try {
      value = await props.run(reason.trim());
    } catch (error) {
      toastWaitingOrder(error);
      return onClose();
    }
    const message = typeof done === "string" ? done : done(value);
    const results = hubFields(value).site_results ?? [];
    const applied = results.filter(({ outcome }) => outcome === "applied");
    const others = results.filter(({ outcome }) => outcome !== "applied");
    const parts = [
      message,
      applied.length && `Applied at ${siteList(applied)}.`,
      others.length && `Not applied at ${siteList(others)}.`,
    ];
    toast(parts.filter(Boolean).join(" "), "success", props.doneLink?.(value));
    onClose();
  });
  return (
    <Dialog title={title} size={size} onClose={onClose}>
      <form
        className="stack"
        onChange={props.clearsErrorOnEdit && action.isError ? action.reset : undefined}
        onSubmit={(event) => {
          event.preventDefault();
          event.stopPropagation();
          action.mutate();
        }}
      >
        {props.children}
        <TextField
          label={requiresReason ? "Reason" : "Reason (optional)"}
          hint="The audit log records the reason."
          value={reason}
          onChange={setReason}
          required={requiresReason}
        />
        <ErrorNotice error={action.error} renderError={props.renderError} />
        <div className="row end">
          <CancelButton />
          <Button
            type="submit"
            variant={isDestructive ? "danger" : "primary"}
            busy={action.isPending}
            disabled={props.isBlocked}
          >
            {props.first?.label ?? confirm ?? label}
          </Button>
        </div>
      </form>
    </Dialog>
  );
}
