import { CircleAlert, TriangleAlert } from "lucide-react";
import { memo } from "react";
import type { Tone } from "@/ui/Badge";
import { appearanceOf, fullTitle, PLACEHOLDER_APPEARANCE } from "./appearance";
import type { Presentation } from "./appearance";
import styles from "./diagram.module.css";
import { CARD_WIDTH } from "./layout";

interface Props {
  path: string;
  title: string;
  /** What kind of step this is, unless the title says so. */
  kind: string;
  component?: Presentation;
  detail: string;
  x: number;
  y: number;
  height: number;
  isSelected: boolean;
  isTabStop: boolean;
  isTrigger?: boolean;
  isDraggable?: boolean;
  /** The place in the process, for screen readers. */
  position?: string;
  isPlaceholder?: boolean;
  isOnce?: boolean;
  condition?: string;
  tone?: Tone;
  status?: string;
  figures?: string;
  isDimmed?: boolean;
  problem?: string;
  problemTone?: "danger" | "warning";
}

/** All props keep their identity and events are delegated, so an edit renders only the cards it changes. */
export const StepCard = memo(function StepCard(props: Props) {
  const { title, kind, detail, tone, status, figures, problem, problemTone, condition } = props;
  const { component } = props;
  const appearance = props.isPlaceholder ? PLACEHOLDER_APPEARANCE : appearanceOf(component);
  const ProblemIcon = problemTone === "danger" ? CircleAlert : TriangleAlert;
  const repeatsKind = detail?.toLowerCase() === kind?.toLowerCase();
  const subtitle = [kind, !repeatsKind && detail].filter(Boolean).join(" · ");
  const type = component ? `${fullTitle(component)} (${component.type})` : kind;
  return (
    <button
      type="button"
      className={styles.card}
      style={{
        translate: `${props.x - CARD_WIDTH / 2}px ${props.y}px`,
        width: CARD_WIDTH,
        height: props.height,
      }}
      data-step={props.path}
      data-tone={tone}
      data-trigger={props.isTrigger || undefined}
      data-placeholder={props.isPlaceholder || undefined}
      data-dimmed={props.isDimmed || undefined}
      aria-pressed={props.isSelected}
      aria-description={props.position}
      tabIndex={props.isTabStop ? 0 : -1}
      draggable={props.isDraggable}
      title={[props.isTrigger ? title : props.path, type, detail, figures, problem]
        .filter(Boolean)
        .join("\n")}
    >
      <span className={styles.icon} data-tone={props.isTrigger ? "success" : appearance.tone}>
        <appearance.icon size={16} aria-hidden />
      </span>
      <span className={styles.text}>
        <strong className="truncate">{title}</strong> <small className="truncate">{subtitle}</small>{" "}
        {(status || figures) && (
          <small className="truncate" data-tone={tone}>
            {[status, figures].filter(Boolean).join(" · ")}
          </small>
        )}
      </span>
      <span className={styles.markers}>
        {condition && (
          <span data-tone="neutral" title={`Runs when ${condition}`}>
            when
          </span>
        )}{" "}
        {props.isOnce && (
          <span data-tone="accent" title="This step handles each record only once, in any run.">
            once
          </span>
        )}{" "}
        {problem && (
          <span data-tone={problemTone} title={problem}>
            <ProblemIcon
              size={12}
              role="img"
              aria-label={problemTone === "danger" ? "Error" : "Warning"}
            />
          </span>
        )}
      </span>
    </button>
  );
});
