import { Trash2, Workflow } from "lucide-react";
import { useDeferredValue, useState } from "react";
import type { ReactNode } from "react";
import { appearanceOf, fullTitle, namesOf, PLACEHOLDER_APPEARANCE } from "@/diagram/appearance";
import type { Fields, KeyPath } from "@/process/document";
import { setValue } from "@/process/edit";
import { isLong, PLACEHOLDER, startsWith, TRIGGER } from "@/process/model";
import type { Step } from "@/process/model";
import { Button, IconButton, Notice } from "@/ui";
import { ManualLink } from "@/ui/ManualLink";
import type { Catalog, Component } from "../forms/components";
import { Prose } from "../forms/Hint";
import { useProfileWebhook } from "../forms/listener/useProfileWebhook";
import { fieldsOf, findComponent } from "../forms/sections";
import { StepForm } from "../forms/StepForm";
import { RepeatQuestion } from "../guarantees/RepeatQuestion";
import { remove } from "./actions";
import type { Editing } from "./actions";
import styles from "./editor.module.css";
import menuStyles from "./menus.module.css";
import { PathNames } from "./PathNames";
import { PlaceholderDetails } from "./PlaceholderDetails";
import { adviceOf } from "./problems";
import type { Problem } from "./problems";
import { Remedies } from "./Remedies";
import type { Snapshot } from "./store";
import { hasPathSettings } from "./templates";
import { WebhookSettings } from "./WebhookSettings";

const NOTICES_MAX = 2;

interface Props {
  snapshot: Snapshot;
  editing: Editing;
  isReadOnly: boolean;
  environment?: string;
  catalog?: Catalog;
  problems: readonly Problem[];
  stepActions?: (step: Step) => ReactNode;
  triggerActions?: ReactNode;
}

interface Subject {
  kind: "step" | "trigger" | "process";
  keyPath: KeyPath;
  value: Fields;
  step?: Step;
}

function subjectOf({ process, selected }: Snapshot): Subject {
  const step = process.byPath.get(selected ?? "");
  if (step) return { kind: "step", keyPath: step.keyPath, value: step.data, step };
  if (selected !== TRIGGER) return { kind: "process", keyPath: [], value: process.data };
  const value = process.trigger ?? { type: "manual" };
  return { kind: "trigger", keyPath: ["trigger"], value };
}

/** Return the names of the settings that the form of a subject has. */
function settingNames(
  catalog: Catalog | undefined,
  component: Component | undefined,
  kind: Subject["kind"],
) {
  if (!catalog) return [];
  const schemas =
    kind === "process" ? [catalog.process, catalog.options] : [component?.fields ?? {}];
  const common = fieldsOf(catalog.common).filter(({ name }) =>
    component?.common_fields.includes(name),
  );
  return [...schemas.flatMap((schema) => fieldsOf(schema)), ...common].map(({ name }) => name);
}

/** The settings of the selected step or trigger, or else of the process. */
export function Inspector(props: Props) {
  const { snapshot, editing, environment, catalog, stepActions } = props;
  const { kind, keyPath, value, step } = subjectOf(snapshot);
  // In a long process, the canvas shows an edit first, and a new form follows in the next frame.
  const isPending =
    useDeferredValue(snapshot.selectionKey) !== snapshot.selectionKey && isLong(snapshot.process);
  const isLocked = props.isReadOnly || Boolean(snapshot.error);
  const component = catalog && kind !== "process" ? findComponent(catalog, kind, value) : undefined;
  const webhook = useProfileWebhook(value);
  const isPlaceholder = step?.type === PLACEHOLDER;
  const { icon: Icon, tone } =
    kind === "process"
      ? { icon: Workflow, tone: "neutral" }
      : isPlaceholder
        ? PLACEHOLDER_APPEARANCE
        : appearanceOf(component);
  const type = component ? fullTitle(component) : String(value.was ?? value.type ?? "");
  const name = step && namesOf(value, component).name;
  const [title, subtitle] =
    kind === "process"
      ? ["Process", snapshot.process.name]
      : kind === "trigger"
        ? ["Trigger", type]
        : [name, name === type ? String(value.type) : type];
  const own = props.problems.filter(
    ({ path }) => path === (kind === "process" ? undefined : snapshot.selected),
  );
  const isAtField = (each: Problem) =>
    each.severity === "error" &&
    each.keyPath.length > keyPath.length &&
    startsWith(each.keyPath, keyPath);
  // The form already marks these fields as required.
  const required = component ? fieldsOf(component.fields).filter((each) => each.isRequired) : [];
  const isMarked = ({ message }: Problem) =>
    required.some(({ name }) => message.startsWith(`${name} is missing`));
  const question = isLocked ? undefined : own.find(({ asks }) => asks);
  const notices = own
    .filter((each) => each !== question && !isAtField(each) && !isMarked(each))
    .slice(0, NOTICES_MAX);
  const problems = own
    .filter(isAtField)
    .map((each) => ({ path: each.keyPath.slice(keyPath.length), message: adviceOf(each) }));
  const [sought, seek] = useState<{ name: string; selection: unknown }>();
  const settings = settingNames(catalog, component, kind);
  const onChange = (path: KeyPath, next: unknown) =>
    editing.store.setField([...keyPath, ...path], next);
  const withFields = (text: string, fields: Fields) =>
    Object.entries(fields).reduce(
      (edited, [key, next]) => setValue(edited, [...keyPath, key], next),
      text,
    );
  const apply = (fields: Fields) => editing.store.edit((text) => withFields(text, fields), keyPath);
  return (
    <section className={styles.inspector} aria-label="Settings">
      <header>
        <span className={menuStyles.icon} data-tone={kind === "trigger" ? "success" : tone}>
          <Icon size={16} aria-hidden />
        </span>
        <div>
          <h2 className="truncate" tabIndex={-1} data-settings>
            {title}
          </h2>
          <small className="truncate" title={subtitle}>
            {subtitle}
          </small>
        </div>
        {kind === "trigger" && !isLocked && (
          <Button small onClick={() => editing.open({ to: "change-trigger" })}>
            Change trigger
          </Button>
        )}
        {kind === "trigger" && props.triggerActions}
        {step && !isPlaceholder && stepActions?.(step)}
        {step && !isLocked && (
          <IconButton
            small
            label="Delete step"
            icon={Trash2}
            onClick={() => remove(step, editing)}
          />
        )}
      </header>
      <div
        key={snapshot.selectionKey}
        className={styles.settings}
        tabIndex={isLocked ? 0 : undefined}
      >
        <p className="muted">
          {kind === "process" ? (
            "Select the trigger or a step to see its settings."
          ) : (
            <>
              <Prose text={component?.summary ?? ""} />{" "}
              <ManualLink page={webhook?.manual ?? component?.manual} about={type} />
            </>
          )}
        </p>
        {kind === "trigger" && value.type === "http.listen" && environment && (
          <WebhookSettings
            environment={environment}
            process={snapshot.process.name}
            trigger={value}
            isLocked={isLocked}
          />
        )}
        {isPlaceholder && (
          <PlaceholderDetails
            step={step}
            onReplace={isLocked ? undefined : () => editing.open({ to: "replace", step })}
          />
        )}
        <fieldset disabled={isLocked} className="stack">
          {component?.named_paths && !hasPathSettings(component) && (
            <PathNames
              paths={value[component.named_paths]}
              onChange={(paths) => onChange([component.named_paths!], paths)}
            />
          )}
          {!isPending && !isPlaceholder && (
            <StepForm
              {...{ kind, value, onChange, environment, problems }}
              sought={sought?.selection === snapshot.selectionKey ? sought : undefined}
              placement={step && { step, store: editing.store }}
              next={step?.list.steps[step.index + 1]?.data}
            />
          )}
        </fieldset>
      </div>
      {!isPlaceholder && (question || notices.length > 0) && (
        <footer>
          {question?.asks && (
            <RepeatQuestion
              key={snapshot.selectionKey}
              setting={question.asks}
              process={snapshot.process.name}
              step={step?.path}
              value={value}
              onAnswer={apply}
            />
          )}
          {notices.map((problem, index) => (
            <Notice key={index} tone={problem.severity === "error" ? "danger" : "warning"}>
              <Prose text={adviceOf(problem)} />
              <span className={styles.remedies}>
                <Remedies
                  {...{ problem, settings, value }}
                  onApply={isLocked || kind === "process" ? undefined : apply}
                  onSeek={(name) => seek({ name, selection: snapshot.selectionKey })}
                />
              </span>
            </Notice>
          ))}
        </footer>
      )}
    </section>
  );
}
