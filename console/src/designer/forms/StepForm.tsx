import { useEffect, useRef, useState } from "react";
import { valueAt } from "@/process/document";
import { Loaded, Notice } from "@/ui";
import { RowSample } from "../lookups/RowSample";
import { MapperLauncher } from "../mapper/MapperLauncher";
import { UnparsedXml } from "../mapper/UnparsedXml";
import { withInputTypes } from "../samples/importedShapes";
import { useSamples } from "../samples/SampleProvider";
import { isRecord } from "../samples/shape";
import { SourceSample } from "../samples/SourceSample";
import { SyncLauncher } from "../sync/SyncLauncher";
import { useComponents, useImported } from "./components";
import type { Catalog } from "./components";
import { FormContext } from "./context";
import type { FieldProblem, Placement } from "./context";
import { changeKey, labelOf } from "./editors";
import type { OnChange } from "./editors";
import { FailedDocuments } from "./files/FailedDocuments";
import { FileCount } from "./files/FileCount";
import { appendProblem, fileForm, writesFiles } from "./files/fileSteps";
import { Fold } from "./Fold";
import { FormField } from "./FormField";
import styles from "./forms.module.css";
import { followPath, useListenerFields } from "./listener/useListenerFields";
import { refine } from "./refinements";
import { ScheduleForm } from "./schedule/ScheduleForm";
import { componentSections, findComponent, processSections } from "./sections";
import type { FormKind, Section } from "./sections";
import { useSingerFields } from "./singer";
import { useSqlFields } from "./sql/useSqlFields";

export interface StepFormProps {
  kind: FormKind;
  /** The step, the trigger, the connection file or the whole process file. */
  value: Record<string, unknown>;
  /** Takes paths relative to `value`. One action may call it several times in a row. */
  onChange: OnChange;
  /** The environment whose connections and tables are offered. It defaults to the samples'. */
  environment?: string;
  /** The following step. If it declares a `schema`, the mapper uses that as its target. */
  next?: Record<string, unknown>;
  problems?: readonly FieldProblem[];
  placement?: Placement;
  /** A setting to unfold and focus. Each request is a new object. */
  sought?: { name: string };
}

function FormSection({ section, ...form }: StepFormProps & { section: Section }) {
  const { title, under, fields } = section;
  const base = under ? [under] : [];
  const values = valueAt(form.value, base);
  const changeSection: OnChange = (path, next) => form.onChange([...base, ...path], next);
  const controls = fields.map(({ key, name, schema, isRequired }) => (
    <FormField
      key={key}
      label={schema.label ?? labelOf(name)}
      name={key}
      schema={schema}
      path={[...base, key]}
      value={valueAt(values, [key])}
      onChange={
        under
          ? changeKey(values, key, changeSection)
          : (path, next) => form.onChange([key, ...path], next)
      }
      isRequired={isRequired}
    />
  ));
  const rowField = form.value.type === "lookup" ? fields.findIndex(({ key }) => key === "set") : -1;
  if (rowField >= 0) {
    controls[rowField] = (
      <RowSample key="set" step={form.value}>
        {controls[rowField]}
      </RowSample>
    );
  }
  if (form.value.type === "join" && Array.isArray(form.value.source)) {
    for (const [at, { key }] of fields.entries()) {
      if (key !== "on" && key !== "set") continue;
      controls[at] = (
        <SourceSample key={key} join={String(form.value.id)}>
          {controls[at]}
        </SourceSample>
      );
    }
  }
  if (section.isRow) return <div className={styles.pair}>{controls}</div>;
  if (!title) return controls;
  const count = fields.filter(({ key }) => valueAt(values, [key]) !== undefined).length;
  const hasProblem = !!form.problems?.some(({ path }) =>
    fields.some(({ key }) => [...base, key].every((each, at) => path[at] === each)),
  );
  const sought = fields.some(({ key }) => key === form.sought?.name) ? form.sought : undefined;
  return <Fold {...{ title, count, hasProblem, sought }}>{controls}</Fold>;
}

function Sections({ catalog, ...given }: StepFormProps & { catalog: Catalog }) {
  const { kind, placement } = given;
  const component = findComponent(catalog, kind, given.value);
  const form = {
    ...given,
    ...(component && fileForm(component, given)),
    ...(component?.type === "http.listen" && { onChange: followPath(given.value, given.onChange) }),
  };
  const { value, onChange } = form;
  // Fields that are set when the form opens stay unfolded, even after they are cleared.
  const [pinned] = useState(() => Object.keys((kind === "process" ? value.options : value) ?? {}));
  const { environment, files } = useSamples();
  const imported = useImported(environment, files);
  const errorFile = placement && <FailedDocuments placement={placement} />;
  const sqlFields = useSqlFields(component, value, onChange, errorFile, placement);
  const listenerFields = useListenerFields(value, onChange);
  const singerFields = useSingerFields(component, value);
  if (kind !== "process" && !component) {
    return (
      <Notice tone="warning">
        The cluster has no {kind} of this type. Correct the type in the YAML, or install the
        extension that provides it.
      </Notice>
    );
  }
  const appendWarning = placement && appendProblem(placement.step);
  const refined =
    component &&
    refine(withInputTypes(imported, component), value, {
      ...sqlFields,
      ...singerFields,
      ...listenerFields,
      ...form.changes,
      ...(appendWarning && {
        if_exists: { addition: <Notice tone="warning">{appendWarning}</Notice> },
      }),
      ...(component.type === "approval" && {
        notify_values: { suggestions: Object.keys(isRecord(value.show) ? value.show : {}) },
      }),
      ...(component.type === "try" && { each: { addition: errorFile } }),
      ...(component.type === "http.request" && { path: { addition: errorFile } }),
      ...(component.type === "validate" && {
        fields: { label: "Field types", isTypeRules: true, description: undefined },
        rules: { description: "Further conditions, each with a name.", addition: errorFile },
      }),
    });
  const sections = refined
    ? componentSections(catalog, refined, value, pinned)
    : processSections(catalog, value);
  const isMap = kind === "step" && component?.type === "map";
  return (
    <>
      {value.type === "split" && placement && <UnparsedXml placement={placement} />}
      {isMap && (
        <MapperLauncher
          step={value}
          next={form.next}
          onChange={form.onChange}
          placement={placement}
        />
      )}
      {component?.type === "sync" && <SyncLauncher step={value} onChange={onChange} />}
      {kind === "trigger" && value.type === "schedule" && <ScheduleForm {...{ value, onChange }} />}
      {component && writesFiles(component) && placement && <FileCount placement={placement} />}
      {sections.map((section, at) => (
        <FormSection key={section.title ?? at} section={section} {...form} />
      ))}
    </>
  );
}

/** Edit a step, trigger, connection or process with a form generated from its component's spec. */
export function StepForm(props: StepFormProps) {
  const { kind, value, sought, problems = [] } = props;
  const samples = useSamples();
  const environment = props.environment ?? samples.environment;
  const step = kind === "step" ? String(value.id) : undefined;
  const application = useImported(samples.environment, samples.files)?.applications?.find(
    ({ name }) => String(value.type).startsWith(`${name}.`),
  )?.name;
  const form = useRef<HTMLDivElement>(null);
  useEffect(() => {
    if (!sought) return;
    const field = form.current?.querySelector(
      `[data-setting="${sought.name}"], [data-setting="options.${sought.name}"]`,
    );
    field
      ?.querySelector<HTMLElement>("[aria-label]:is(input, select, textarea, [role=textbox])")
      ?.focus();
    field?.scrollIntoView({ block: "center" });
  }, [sought]);
  return (
    <FormContext value={{ environment, step, application, problems }}>
      <div ref={form} className={styles.form}>
        <Loaded query={useComponents()}>
          {(catalog) => <Sections key={String(value.type)} catalog={catalog} {...props} />}
        </Loaded>
      </div>
    </FormContext>
  );
}
