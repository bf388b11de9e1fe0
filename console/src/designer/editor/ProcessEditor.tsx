import { Compartment, EditorState, StateEffect } from "@codemirror/state";
import { useEffect, useLayoutEffect, useMemo, useRef, useState, useSyncExternalStore } from "react";
import type { KeyboardEvent, ReactNode } from "react";
import { flushSync } from "react-dom";
import { findCard } from "@/diagram/ProcessDiagram";
import type { DiagramProps } from "@/diagram/ProcessDiagram";
import { FailureDialog } from "@/pages/alerts/FailureDialog";
import { parseProcess, TRIGGER } from "@/process/model";
import type { Step } from "@/process/model";
import { columnProblems, withSourceColumns } from "../columns/columnProblems";
import { useDatabase } from "../columns/useDatabase";
import { InvalidEntriesContext, useFileEntries } from "../forms/invalidEntries";
import { useSamples } from "../samples/SampleProvider";
import { shortcutOf } from "./actions";
import type { PaletteRequest } from "./actions";
import { Canvas } from "./Canvas";
import styles from "./editor.module.css";
import { GuaranteesPane } from "./GuaranteesPane";
import { InputPane } from "./InputPane";
import { Inspector } from "./Inspector";
import { missingFields } from "./missingFields";
import { Palette } from "./Palette";
import { ProblemList } from "./ProblemList";
import { byCard, fileProblems, useLint, withEntries } from "./problems";
import { EditorStore } from "./store";
import { Toolbar } from "./Toolbar";
import type { Panes } from "./Toolbar";
import { useVocabulary } from "./useVocabulary";
import { yamlExtensions, YamlPane } from "./YamlPane";

export interface ProcessEditorProps {
  /** The process file. Give the editor a `key` per file, so that each has its own undo history. */
  text: string;
  onChange: (text: string) => void;
  /** The environment whose connections and tables the process may use. */
  environment?: string;
  /** The draft's files by path, such as `connections/store.yaml`. */
  files?: Readonly<Record<string, string>>;
  /** The path of the edited file. The default is the first process in `files`. */
  path?: string;
  readOnly?: boolean;
  /** Whether the draft has pinned responses. The data pane then opens before they are traced. */
  hasResponses?: boolean;
  /** A step's path, or `TRIGGER`. Without it, the editor keeps its own selection. */
  selected?: string;
  onSelect?: (path: string | undefined) => void;
  annotate?: DiagramProps["annotate"];
  /** Controls for the selected step, shown at the top of its settings. */
  stepActions?: (step: Step) => ReactNode;
  triggerActions?: ReactNode;
  /** Further controls in the toolbar. */
  toolbar?: ReactNode;
  /** Shown below the canvas and the YAML. */
  bottomPanel?: ReactNode;
}

const READ_ONLY = new Compartment();
const DATA_PANE_WINDOW_MIN = 1100;
const YAML_PANE_KEY = "molecule.yaml-pane";

function createStore({ text, selected }: ProcessEditorProps): EditorStore {
  const store = new EditorStore(text, selected);
  store.dispatch({ effects: StateEffect.appendConfig.of([yamlExtensions(), READ_ONLY.of([])]) });
  return store;
}

/** Edit a process on a canvas, as YAML and in forms. The editor fills a parent that is a column. */
export function ProcessEditor(props: ProcessEditorProps) {
  const { text, selected, onChange, onSelect, environment, files, annotate, stepActions } = props;
  const isReadOnly = props.readOnly ?? false;
  const root = useRef<HTMLDivElement>(null);
  const [store] = useState(() => createStore(props));
  const snapshot = useSyncExternalStore(store.subscribe, store.read);
  const [request, setRequest] = useState<PaletteRequest>();
  const [isNotifying, setNotifying] = useState(false);
  const [panes, setPanes] = useState<Panes>(() => ({
    canvas: true,
    yaml: localStorage.getItem(YAML_PANE_KEY) === "open",
    data: innerWidth >= DATA_PANE_WINDOW_MIN,
    settings: true,
    problems: false,
    guarantees: false,
  }));
  const file =
    props.path ??
    Object.keys(files ?? {}).find((path) => path.startsWith("processes/")) ??
    `processes/${snapshot.process.name || "process"}.yaml`;
  const vocabulary = useVocabulary(environment, files);
  const catalog = vocabulary?.catalog;
  const samples = useSamples();
  const { documents, stepInputs, trigger, warnings, reading } = samples;
  const hasData =
    !!props.hasResponses || documents.length > 0 || Object.keys(stepInputs ?? {}).length > 0;
  const linted = useLint(snapshot.text, file, environment, files);
  const checked = useMemo(() => parseProcess(linted.text ?? ""), [linted.text]);
  const database = useDatabase(samples, checked, "cached");
  const found = useMemo(() => {
    if (!catalog || linted.text === undefined) return linted;
    const sampled = (hasData && stepInputs) || {};
    const inputs = withSourceColumns(checked, database, sampled);
    const reported = new Set(linted.problems.map(({ keyPath }) => String(keyPath)));
    const own = [
      ...missingFields(checked, catalog, inputs, trigger),
      ...columnProblems(checked, database, sampled),
    ].filter(({ keyPath }) => !reported.has(String(keyPath)));
    return {
      ...linted,
      problems: [...linted.problems, ...own, ...fileProblems(checked, { warnings, reading })],
    };
  }, [linted, checked, database, catalog, stepInputs, trigger, hasData, warnings, reading]);
  const [entries, setEntries] = useFileEntries(file);
  const lint = useMemo(
    () => withEntries(found, entries, snapshot.process),
    [found, entries, snapshot.process],
  );
  const cardProblems = useMemo(() => byCard(lint.problems), [lint]);
  const shared = { snapshot, isReadOnly, editing: { store, open: setRequest } };

  useLayoutEffect(() => store.connect({ onChange, onSelect }), [store, onChange, onSelect]);
  useLayoutEffect(() => store.receive(text), [store, text]);
  useLayoutEffect(() => store.select(selected), [store, selected]);
  useLayoutEffect(() => {
    store.dispatch({ effects: READ_ONLY.reconfigure(EditorState.readOnly.of(isReadOnly)) });
  }, [store, isReadOnly]);

  // An edit can replace the focused card or button. The keyboard then continues at the selection.
  useEffect(() => {
    if (!snapshot.canUndo && !snapshot.canRedo) return;
    const frame = requestAnimationFrame(() => {
      const focused = document.activeElement;
      if (focused !== document.body && !focused?.closest(`.${styles.canvas}`)) return;
      findCard(root.current, store.read().selected ?? TRIGGER)?.focus();
    });
    return () => cancelAnimationFrame(frame);
  }, [store, snapshot.text, snapshot.canUndo, snapshot.canRedo]);

  /** Remember only the toolbar's choice, and not that the YAML was opened to show a problem. */
  function choosePanes(next: Panes) {
    if (next.yaml !== panes.yaml)
      localStorage.setItem(YAML_PANE_KEY, next.yaml ? "open" : "closed");
    setPanes(next);
  }

  function show(pane: keyof Panes) {
    flushSync(() => setPanes({ ...panes, [pane]: true }));
  }

  function openSettings() {
    show("settings");
    root.current?.querySelector<HTMLElement>("[data-settings]")?.focus();
  }

  function reveal(offset: number) {
    show("yaml");
    store.reveal(offset);
  }

  /** Escape leads from the settings back to the selected card, unless a control has used the key. */
  function onKeyDown(event: KeyboardEvent) {
    if (event.key !== "Escape" || event.defaultPrevented) return;
    if (!(event.target as Element).closest(`.${styles.inspector}`)) return;
    findCard(root.current, snapshot.selected ?? TRIGGER)?.focus();
  }

  /** Undo in the forms too, in place of each input's own history. */
  function onKeyDownCapture(event: KeyboardEvent) {
    const keys = shortcutOf(event);
    const isOwn = (event.target as Element).closest(
      `.${styles.canvas}, .${styles.inspector}, .${styles.toolbar}`,
    );
    if (!isOwn || !["Ctrl+Z", "Ctrl+Shift+Z", "Ctrl+Y"].includes(keys)) return;
    event.preventDefault();
    event.stopPropagation();
    if (keys === "Ctrl+Z") store.undo();
    else store.redo();
  }

  return (
    <div ref={root} className={`card ${styles.editor}`} {...{ onKeyDown, onKeyDownCapture }}>
      <Toolbar {...shared} {...{ lint, panes, hasData }} onPanesChange={choosePanes}>
        {props.toolbar}
      </Toolbar>
      <div className={styles.main}>
        <div className={styles.panes}>
          {panes.canvas && (
            <Canvas
              {...shared}
              {...{ catalog, annotate }}
              problems={cardProblems}
              onOpenSettings={openSettings}
              onReveal={reveal}
            />
          )}
          {panes.yaml && <YamlPane {...{ store, snapshot, lint, vocabulary }} />}
          {panes.data && hasData && (
            <InputPane step={snapshot.process.byPath.get(snapshot.selected ?? "")?.id} />
          )}
        </div>
        {panes.problems && (
          <ProblemList
            lint={lint}
            onOpen={({ path, range }) =>
              path && (!panes.yaml || !range) ? store.select(path) : range && reveal(range.from)
            }
          />
        )}
        {panes.guarantees && <GuaranteesPane lint={lint} />}
        {props.bottomPanel && <div className={styles.bottom}>{props.bottomPanel}</div>}
      </div>
      {panes.settings && (
        <InvalidEntriesContext value={{ owner: snapshot.selected, all: entries, set: setEntries }}>
          <Inspector
            {...shared}
            {...{ environment, catalog, stepActions }}
            triggerActions={props.triggerActions}
            problems={found.problems}
          />
        </InvalidEntriesContext>
      )}
      {request && vocabulary && (
        <Palette
          {...{ request, store, vocabulary }}
          process={snapshot.process}
          onNotify={environment ? () => setNotifying(true) : undefined}
          onClose={() => setRequest(undefined)}
        />
      )}
      {isNotifying && environment && (
        <FailureDialog
          environment={environment}
          process={snapshot.process.name}
          onClose={() => setNotifying(false)}
        />
      )}
    </div>
  );
}
