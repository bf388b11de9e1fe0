import type { LucideIcon } from "lucide-react";
import { useContext, useId } from "react";
import type { ComponentProps, MouseEvent, ReactNode } from "react";
import { Focusable, Tooltip, TooltipTrigger } from "react-aria-components";
import { Link } from "wouter";
import { isOffered, whyDenied } from "@/api/permissions";
import type { Need } from "@/api/permissions";
import { CallerContext } from "@/app/session";

interface Appearance {
  variant?: "default" | "primary" | "danger" | "quiet";
  small?: boolean;
  icon?: LucideIcon;
}

export interface ButtonProps extends Appearance, ComponentProps<"button"> {
  /** Without this permission, the button is disabled and names it. It is hidden if a hub cannot relay it. */
  need?: Need;
  /** Disables the button, and explains why. */
  disabledReason?: string;
  busy?: boolean;
  tooltip?: string;
}

export function Button(props: ButtonProps) {
  const { variant, small, icon: Icon, need, disabledReason, busy, tooltip, ...rest } = props;
  const { children, disabled, onClick, ...attributes } = rest;
  const caller = useContext(CallerContext);
  const reasonId = useId();
  if (need && caller && !isOffered(caller, need)) return null;
  const reason = (need && caller && whyDenied(caller, need)) || disabledReason;
  const isDisabled = Boolean(disabled || reason || busy);
  // People click icons such as Undo and Zoom in quick succession, and those send nothing.
  const isRepeatable = !children && !need && busy === undefined;
  function click(event: MouseEvent<HTMLButtonElement>) {
    // The second half of a double click may also land on a button that has only just appeared.
    if (isDisabled || (event.detail > 1 && !isRepeatable)) event.preventDefault();
    else onClick?.(event);
  }
  // `aria-disabled` keeps the button focusable, so that keyboard users can read the reason.
  const button = (
    <button
      type="button"
      className="button"
      data-variant={variant}
      data-small={small || undefined}
      aria-disabled={isDisabled || undefined}
      aria-busy={busy || undefined}
      aria-describedby={reason ? reasonId : undefined}
      onClick={click}
      {...attributes}
    >
      {Icon && <Icon size={15} aria-hidden />}
      {children}
      {reason && (
        <span id={reasonId} hidden>
          {reason}
        </span>
      )}
    </button>
  );
  if (!reason && !tooltip) return button;
  return (
    <TooltipTrigger delay={300}>
      <Focusable>{button}</Focusable>
      <Tooltip className="tooltip" offset={6}>
        {reason || tooltip}
      </Tooltip>
    </TooltipTrigger>
  );
}

export function IconButton({ label, ...props }: ButtonProps & { label: string; icon: LucideIcon }) {
  return <Button variant="quiet" aria-label={label} tooltip={label} data-icon-only {...props} />;
}

export function LinkButton(props: Appearance & { href: string; children: ReactNode }) {
  const { href, variant, small, icon: Icon, children } = props;
  return (
    <Link href={href} className="button" data-variant={variant} data-small={small || undefined}>
      {Icon && <Icon size={15} aria-hidden />}
      {children}
    </Link>
  );
}
