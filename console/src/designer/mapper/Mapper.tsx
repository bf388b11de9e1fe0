import { CopyPlus, FileInput, FlaskConical, Plus, Waypoints } from "lucide-react";
import { useMemo, useState } from "react";
import type { KeyboardEvent, ReactNode } from "react";
import type { Fields } from "@/process/document";
import { Button, Dialog, EmptyState } from "@/ui";
import { formatCount } from "@/ui/format";
import { pathKey } from "../expressions/paths";
import type { Path } from "../expressions/paths";
import type { Placement } from "../forms/context";
import { DocumentPager } from "../samples/DocumentPager";
import { SamplePanel } from "../samples/SamplePanel";
import { useSamples, useStepSample } from "../samples/SampleProvider";
import {
  FIELDS_MAX,
  findField,
  listFields,
  preview,
  shapeOfSamples,
  withDeclared,
} from "../samples/shape";
import { UploadSample } from "../samples/sources";
import { checkRequired, expressionAt } from "./edits";
import { FieldTree, useTree } from "./FieldTree";
import { listsAround } from "./iteration";
import { Lines } from "./Lines";
import type { Line } from "./Lines";
import { FlattenLosses, ListMismatch, RepeatQuestion, RowMode } from "./ListQuestions";
import styles from "./mapper.module.css";
import { keyOf } from "./mapping";
import type { Target } from "./mapping";
import { writeStep } from "./mapStep";
import type { MapSettings } from "./mapStep";
import { NewFields } from "./NewFields";
import { columnMisfit, FieldValue, MappingResult } from "./results";
import type { Row } from "./rows";
import { combined, firstRow, withKeys } from "./structure";
import { connectAll } from "./suggest";
import { Suggestions } from "./Suggestions";
import { TargetEditor } from "./TargetEditor";
import { TargetImport } from "./TargetImport";
import { Toolbar } from "./Toolbar";
import { UnparsedXml } from "./UnparsedXml";
import { useDrag } from "./useDrag";
import { useMapper } from "./useMapper";
import type { History } from "./useMapper";
import type { Neighbours } from "./useNeighbours";
import { hasText, shownPath, TEXT, textOf } from "./xml";

interface Props {
  history: History;
  step: Fields;
  /** The step's settings as they would be applied. */
  settings: MapSettings;
  placement?: Placement;
  /** Whether applying adds a step that combines the input rows into lists. */
  addsCombine: boolean;
  /** Whether the mapping is only an expression per field, without a `map` step's other settings. */
  isFieldsOnly?: boolean;
  /** Whether the target fills in this top-level field itself, so that it gets no suggestion. */
  isOwnField?: (name: string) => boolean;
  neighbours: Neighbours;
  onApply: () => void;
  /** The other controls of the footer. */
  children: ReactNode;
}

const FOLDED = <i>select to show its fields</i>;

function keysOf(paths: readonly (Path | undefined)[]): Set<string> {
  return new Set(paths.flatMap((path) => (path ? [pathKey(path)] : [])));
}

function focusIn(element: Element | null | undefined, selector: string): void {
  element?.querySelector<HTMLElement>(selector)?.focus();
}

/** The source tree, the target tree, the lines between them, the field editor and the result. */
export function Mapper(props: Props) {
  const { history, step, settings, neighbours, placement, addsCombine, onApply, children } = props;
  const { isFieldsOnly } = props;
  const { merge } = settings;
  const { setSample } = useSamples();
  const {
    document: input,
    documents,
    index,
    shape: sampled,
    origin,
    isUnreached,
  } = useStepSample(String(step.id));
  const shape = useMemo(
    () => withDeclared(sampled, neighbours.source),
    [sampled, neighbours.source],
  );
  const isPlainXml = !neighbours.hasSourceSchema && (neighbours.readsXml || hasText(sampled));
  const mapper = useMapper(history, shape, isPlainXml, props.isOwnField);
  const { root, sources, links, selected, pending, suggestions } = mapper;
  const [sourceTree, targetTree] = [useTree(sources, TEXT), useTree(root)];
  const [left, setLeft] = useState<HTMLDivElement | null>(null);
  const [right, setRight] = useState<HTMLDivElement | null>(null);
  const [cursor, setCursor] = useState<Path>();
  const [dialog, setDialog] = useState<"sample" | "import">();
  const drag = useDrag(mapper.draw);
  const { nest, flatten } = root;
  const rootKey = keyOf(root);
  // A field's expression reads one row, and the step reads all of them.
  const document = useMemo(
    () =>
      input && (nest || flatten) ? { ...input, value: firstRow(input.value, flatten) } : input,
    [input, nest, flatten],
  );
  const whole = useMemo(
    () => (input && addsCombine ? combined(documents, input, rootKey) : input),
    [input, documents, addsCombine, rootKey],
  );
  const samples = useMemo(() => documents.map(({ value }) => value), [documents]);
  const { consumer } = neighbours;
  const examples = useMemo(() => shapeOfSamples(document ? [document.value] : []), [document]);
  const kept = useMemo(
    () => new Set(merge ? shape.children.map(({ name }) => name) : []),
    [merge, shape],
  );
  const { required, missing } = useMemo(() => checkRequired(root, kept), [root, kept]);
  const missingKeys = useMemo(() => keysOf(missing), [missing]);
  const isCut = useMemo(() => listFields(shape).length > FIELDS_MAX, [shape]);
  const isEmpty = !root.children.length && !root.expression;

  const current = links.filter(({ target }) => selected && pathKey(target) === pathKey(selected));
  const offered = suggestions.filter((each) => each.isChosen);
  const lines: Line[] = [
    ...links
      .filter((link) => !current.includes(link))
      .map((link) => ({ ...link, kind: "mapped" as const })),
    ...offered.map((link) => ({ ...link, kind: "suggested" as const })),
    ...current.map((link) => ({ ...link, kind: "selected" as const })),
  ];

  function selectTarget(path: Path) {
    mapper.select(path);
    // Moving the source's cursor scrolls the other end of the line into view.
    const link = links.find(({ target }) => pathKey(target) === pathKey(path));
    if (link && !pending) setCursor(shownPath(link.source));
  }
  function isFolded(side: "source" | "target", path: Path) {
    return !!neighbours[side] && findField(neighbours[side], path)?.isCut;
  }
  function unfold(side: "source" | "target", path: Path) {
    neighbours.open(path);
    (side === "source" ? sourceTree : targetTree).reveal(path);
  }
  function activateSource(path: Path, isKeyboard: boolean) {
    setCursor(path);
    if (isFolded("source", path)) return unfold("source", path);
    mapper.setPending(pending && pathKey(pending) === pathKey(path) ? undefined : path);
    if (isKeyboard) focusIn(right, '[role="tree"]');
  }
  function activateTarget(target: Path, isKeyboard: boolean) {
    if (isFolded("target", target)) return unfold("target", target);
    if (pending) mapper.draw({ source: pending, target });
    else selectTarget(target);
    if (isKeyboard && pending) focusIn(left, '[role="tree"]');
    else if (isKeyboard)
      focusIn(right?.closest('[role="dialog"]'), '[data-expression] [role="textbox"]');
  }
  function onKeyDown(event: KeyboardEvent) {
    const isUndoKey = (event.ctrlKey || event.metaKey) && event.key.toLowerCase() === "z";
    const isTyping = event.target instanceof HTMLElement && event.target.matches("input, textarea");
    // The editor behind the dialog has shortcuts of its own.
    if (event.key !== "Tab" && (event.key !== "Escape" || pending)) event.stopPropagation();
    if (event.key === "Escape") mapper.setPending(undefined);
    if (isUndoKey && !isTyping) (event.shiftKey ? history.redo : history.undo)?.();
  }
  function sourceDetail({ path, field }: Row) {
    if (isFolded("source", path)) return FOLDED;
    const text = textOf(field);
    const example = findField(examples, text ? [...path, TEXT] : path)?.example;
    if (example === undefined) return document && <i>not in sample</i>;
    return (text || !field.children.length) && <code>{preview(example, 60)}</code>;
  }
  function targetDetail({ key, path, field }: Row<Target>) {
    const { expression, enforced } = field;
    if (!expression && isFolded("target", path)) return FOLDED;
    if (nest && field.isList && field.children.length && !expression)
      return <i>one per {keyOf(field) || "row"}</i>;
    if (field.children.length)
      return (
        expression && (
          <i>
            {field.isList ? "one per item of" : "from"} {expression}
          </i>
        )
      );
    if (expression.trim())
      return (
        <FieldValue
          {...{ expression, enforced, document }}
          findMisfit={(value) => columnMisfit(field, value, consumer)}
          source={expressionAt(root, path)}
          isPerItem={!field.isList && listsAround(root, path).length > 0}
        />
      );
    if (missingKeys.has(key)) return <span data-tone="warning">Not mapped</span>;
    return path.length === 1 && kept.has(field.name) && <i>kept from input</i>;
  }

  return (
    <div className={styles.mapper} onKeyDown={onKeyDown}>
      <Toolbar
        {...{ mapper, history, required, missing }}
        onReveal={(path) => {
          targetTree.reveal(path);
          mapper.select(path);
        }}
      />
      {placement && <UnparsedXml placement={placement} />}
      <RepeatQuestion mapper={mapper} />
      <div className={styles.board} data-connecting={pending || drag.dragged ? true : undefined}>
        <FieldTree
          side="source"
          tree={sourceTree}
          scroller={setLeft}
          selected={cursor}
          linked={keysOf(links.map(({ source }) => shownPath(source)))}
          highlighted={keysOf(
            pending || drag.dragged
              ? [drag.dragged ?? pending]
              : current.map(({ source }) => shownPath(source)),
          )}
          detail={sourceDetail}
          onSelect={setCursor}
          onActivate={activateSource}
          onCopy={mapper.takeOver}
          onDragStart={drag.start}
          actions={
            !isFieldsOnly && (
              <Button small icon={FlaskConical} onClick={() => setDialog("sample")}>
                Sample data
              </Button>
            )
          }
        >
          {isCut && (
            <p className={styles.note}>
              Only the first {formatCount(FIELDS_MAX)} fields are shown. Type others in an
              expression.
            </p>
          )}
          {neighbours.sourceNote && <p className={styles.note}>{neighbours.sourceNote}</p>}
          {isUnreached && (
            <p className={styles.note}>
              No sample has reached this step, so there is no preview. Finish and run the steps
              before it, or use a sample that takes this path.
            </p>
          )}
          {!isFieldsOnly && !isUnreached && !document && !shape.children.length && (
            <EmptyState
              icon={FlaskConical}
              title="No sample data"
              action={<UploadSample onLoad={setSample} />}
            >
              Upload a file, choose Sample data, or run the step before this one. The fields appear
              here.
            </EmptyState>
          )}
        </FieldTree>
        <Lines
          lines={lines}
          source={{ rows: sourceTree.rows, scroller: left }}
          target={{ rows: targetTree.rows, scroller: right }}
          dragged={drag.dragged}
          onSelect={selectTarget}
        />
        <FieldTree
          side="target"
          tree={targetTree}
          scroller={setRight}
          selected={selected}
          linked={keysOf(links.map(({ target }) => target))}
          highlighted={keysOf([selected])}
          detail={targetDetail}
          onSelect={selectTarget}
          onActivate={activateTarget}
          onDelete={mapper.disconnect}
          actions={
            <>
              {!isFieldsOnly && (
                <Button small icon={FileInput} onClick={() => setDialog("import")}>
                  Import fields
                </Button>
              )}
              <Button
                small
                icon={Plus}

                onClick={() => {
                  targetTree.reveal(selected ?? []);
                  targetTree.setSearch("");
                  mapper.add();
                }}
              >
                Add field
              </Button>
            </>
          }
        >
          <NewFields autoFocus={isEmpty && !neighbours.target} onAdd={mapper.addNamed} />
          {neighbours.targetNote && <p className={styles.note}>{neighbours.targetNote}</p>}
          {isEmpty && (
            <EmptyState
              icon={Waypoints}
              title="No target fields"
              action={
                <Button
                  small
                  icon={CopyPlus}
                  disabledReason={shape.children.length ? undefined : "Add sample data first."}
                  onClick={() => mapper.draw({ source: [], target: [] })}
                >
                  Copy all source fields
                </Button>
              }
            >
              Type their names above, import an example, or copy source fields with their + button.
            </EmptyState>
          )}
        </FieldTree>
        <div className={styles.panel}>
          {suggestions.length > 0 ? (
            <Suggestions
              suggestions={suggestions}
              proposed={connectAll(sources, root, suggestions)}
              onChange={mapper.setSuggestions}
              onAccept={() => {
                mapper.accept();
                focusIn(right, '[role="tree"]');
              }}
            />
          ) : (
            selected &&
            (!isFieldsOnly || selected.length > 0) && (
              <TargetEditor
                key={mapper.added?.count}
                {...{ root, sources, document, documents, addsCombine, isFieldsOnly, consumer }}
                path={selected}
                isNew={mapper.added?.path === selected}
                onChange={mapper.edit}
              />
            )
          )}
          <MappingResult
            document={whole}
            title={offered.length ? "Result with suggestions" : "Result"}
            settings={
              offered.length
                ? writeStep(step, withKeys(sources, mapper.withLinks(offered)), merge)
                : settings
            }
            actions={<DocumentPager index={index} count={documents.length} />}
          />
        </div>
      </div>
      {!isFieldsOnly && <ListMismatch {...{ mapper, samples }} />}
      <FlattenLosses {...{ mapper, samples, consumer }} />
      <RowMode {...{ mapper, addsCombine }} />
      <div className={styles.footer}>
        <small className="truncate">{document && !isFieldsOnly && `Sample: ${origin}`}</small>
        {children}
        <Button
          variant="primary"
          // The result shows the suggestions, but the mapping does not have them yet.
          disabledReason={offered.length ? "Accept or dismiss the suggestions first." : undefined}
          onClick={onApply}
        >
          Apply mapping
        </Button>
      </div>
      {dialog === "sample" && (
        <Dialog title="Sample data" onClose={() => setDialog(undefined)}>
          <SamplePanel onLoaded={() => setDialog(undefined)} />
        </Dialog>
      )}
      {dialog === "import" && (
        <TargetImport
          schema={root.schema}
          onSchema={(schema) => mapper.edit({ ...root, schema }, [], "schema")}
          onImport={mapper.importShape}
          onClose={() => setDialog(undefined)}
        />
      )}
    </div>
  );
}
