import { BellRing, MoveRight } from "lucide-react";
import { useContext, useEffect, useEffectEvent } from "react";
import { appearanceOf } from "@/diagram/appearance";
import { FAILURE_TITLE } from "@/pages/alerts/FailureDialog";
import { describeTesting } from "@/pages/connections/applications/profiles";
import type { Fields } from "@/process/document";
import { TRIGGER } from "@/process/model";
import type { Process } from "@/process/model";
import {
  canMove,
  insertStep,
  replaceStep,
  slotKeyPath,
  stepIds,
  uniqueId,
  wrapStep,
} from "@/process/stepEdits";
import { Button } from "@/ui";
import type { Component } from "../forms/components";
import { ImportApiContext } from "../forms/context";
import { combinedFormat } from "../forms/files/fileSteps";
import { withTrigger } from "../forms/files/watchedSource";
import { move } from "./actions";
import type { PaletteRequest } from "./actions";
import { useApplicationChoices } from "./applicationChoices";
import { describeMaturity, inPickerOrder, toSearchable } from "./componentChoices";
import { lookupChoices } from "./listenerChoices";
import { Picker } from "./Picker";
import type { Choice } from "./Picker";
import type { EditorStore } from "./store";
import {
  describeSlot,
  listsFor,
  mainList,
  newSettings,
  newStep,
  stepComponents,
  triggerComponents,
} from "./templates";
import type { Vocabulary } from "./useVocabulary";

const STEP_EXAMPLES = "Search steps, such as shopify, csv, postgres or loop";
const TRIGGER_EXAMPLES = "Search triggers, such as webhook, cron or kafka";

/** The files that a new watching trigger takes, by format. */
const PATTERNS = new Map([
  ["excel", "*.xlsx"],
  ["json_lines", "*.jsonl"],
  ...["csv", "json", "xml", "parquet"].map((format) => [format, `*.${format}`] as const),
]);

const ON_FAILURE: Omit<Choice, "choose"> = {
  name: FAILURE_TITLE,
  title: "On failure",
  group: "Responses and notifications",
  description: "Send the cause and a link to Slack, email, PagerDuty or a webhook.",
  terms: ["on failure", "on error", "failed", "notify", "notification", "alert"],
  icon: BellRing,
  tone: "neutral",
};

const POST_SEARCH = {
  name: "Search an API",
  title: "Search an API",
  description: "Send a search that changes nothing, as in GraphQL, and output its response.",
  terms: ["search", "graphql"],
  common: undefined,
  type: undefined,
};
/** A POST otherwise counts as a write, whose response is discarded. */
const POST_SEARCH_SETTINGS = { method: "POST", effect: "pure", output: "replace" };

function toChoices(
  components: Component[],
  choose: (component: Component, preset: Fields) => void,
): Choice[] {
  return inPickerOrder(components).map((component) => ({
    ...toSearchable(component),
    ...appearanceOf(component),
    maturity: describeMaturity(component),
    note: component.installed ? undefined : "Not installed",
    choose: (format) => choose(component, format ? { format } : {}),
  }));
}

interface Props {
  request: PaletteRequest;
  store: EditorStore;
  process: Process;
  vocabulary: Vocabulary;
  /** Opens the form for failure notifications, which are a setting and not a step. */
  onNotify?: () => void;
  onClose: () => void;
}

function describe(
  { request, store, process, vocabulary, onNotify }: Props,
  applications: ReturnType<typeof useApplicationChoices>,
) {
  const steps = stepComponents(vocabulary.catalog);
  const create = (component: Component) => newStep(component, process, vocabulary);
  const triggers = toChoices(triggerComponents(vocabulary.catalog), (trigger, preset) => {
    const current = process.trigger ?? { type: "manual" };
    if (trigger.type === current.type) {
      if (preset.format) store.setField(["trigger", "format"], preset.format);
      return store.select(TRIGGER);
    }
    const path = trigger.type === "http.listen" && { path: `/${process.name || "webhook"}` };
    const settings: Fields = { ...newSettings(trigger, vocabulary), ...path, ...preset };
    if (settings.pattern && preset.format)
      settings.pattern = PATTERNS.get(String(preset.format)) ?? "*";
    store.edit((text) => withTrigger(text, settings), ["trigger"]);
  });
  const lookups = lookupChoices(triggers, process, store);
  const isListener = process.trigger?.type === "http.listen";
  if (!isListener) triggers.push(...lookups);
  triggers.push(...applications.triggers);
  switch (request.to) {
    case "insert": {
      const { slot } = request;
      const insert = (component: Component, preset: Fields) => {
        const step = { ...create(component), ...preset, ...combinedFormat(component, slot) };
        store.edit((text) => insertStep(text, slot, step), slotKeyPath(slot));
      };
      const searches = toChoices(
        steps.filter(({ type }) => type === "http.request"),
        (request) =>
          insert(request, { id: uniqueId("search", stepIds(process)), ...POST_SEARCH_SETTINGS }),
      );
      const choices = [
        ...(isListener ? lookups : []),
        ...toChoices(steps, insert),
        ...applications.steps,
        ...searches.map((each) => ({ ...each, ...POST_SEARCH })),
        ...(onNotify ? [{ ...ON_FAILURE, choose: onNotify }] : []),
        ...triggers.map((each) => ({ ...each, aside: "Use as the trigger" })),
      ];
      return { title: `Add a step ${describeSlot(slot)}`, placeholder: STEP_EXAMPLES, choices };
    }
    case "wrap": {
      const { step } = request;
      const choices = toChoices(steps.filter(mainList), (block) =>
        store.edit((text) => wrapStep(text, step, create(block), mainList(block)!), step.keyPath),
      );
      // The list is too short for a group of common blocks.
      const blocks = choices.map((each) => ({ ...each, common: undefined }));
      return { title: `Wrap ${step.id} in a block`, placeholder: "Search blocks", choices: blocks };
    }
    case "replace": {
      const { step } = request;
      // Only a block with enough lists can take over the steps that are nested in this one.
      const fitting = steps.filter((each) => listsFor(step, each).length >= step.lists.length);
      const choices = toChoices(fitting, (component, preset) => {
        const fields = { ...create(component), ...preset };
        if (component.named_paths && step.lists.length) fields[component.named_paths] = {};
        const lists = listsFor(step, component);
        store.edit((text) => replaceStep(text, step, fields, lists), step.keyPath);
      });
      return { title: `Replace ${step.id}`, placeholder: STEP_EXAMPLES, choices };
    }
    case "move": {
      const choices = [process.root, ...process.steps.flatMap(({ lists }) => lists)]
        .flatMap((list) => [...list.steps, undefined].map((_, index) => ({ list, index })))
        .filter((slot) => canMove(request.step, slot))
        .map((slot): Choice => ({
          name: describeSlot(slot),
          group: slot.list.owner ? `${slot.list.owner.id}: ${slot.list.name}` : "Top level",
          icon: MoveRight,
          tone: "neutral",
          choose: () => move(store, request.step, slot),
        }));
      return { title: `Move ${request.step.id}`, placeholder: "Search positions", choices };
    }
    case "change-trigger":
      return { title: "Choose a trigger", placeholder: TRIGGER_EXAMPLES, choices: triggers };
  }
}

/** Ask which step to add, which block to wrap a step in, where to move it, or for a trigger. */
export function Palette(props: Props) {
  const { vocabulary, process, store, onClose } = props;
  const importApi = useContext(ImportApiContext);
  const applications = useApplicationChoices(vocabulary, process, store);
  const { wanted, present } = applications;
  const { choices, ...texts } = describe(props, applications);
  const stepOf = (type?: string) => type && choices.find((each) => each.type === type);
  const run = (action: () => void) => {
    onClose();
    action();
  };

  // The chosen step exists only once the cluster has read the profile that was just added.
  const chosen = stepOf(wanted?.type);
  const addChosen = useEffectEvent(() => chosen && run(chosen.choose));
  const isReady = !!chosen;
  useEffect(() => {
    if (isReady) addChosen();
  }, [isReady]);

  const http = props.request.to === "insert" && stepOf("http.request");
  const alternatives = http && (
    <>
      <p className="muted">If your application has an API, you can still use it.</p>
      <div className="row">
        {importApi && <Button onClick={() => run(importApi)}>Import its API description</Button>}
        <Button onClick={() => run(http.choose)}>Add an HTTP request</Button>
      </div>
    </>
  );
  const withTesting = (choice: Choice) => {
    const application = present.find(({ name }) => choice.type?.startsWith(`${name}.`));
    return application?.maturity ? { ...choice, maturity: describeTesting(application) } : choice;
  };
  return (
    <Picker
      key={wanted?.query}
      {...{ ...texts, alternatives, onClose }}
      choices={choices.map(withTesting)}
      initialQuery={wanted?.query}
    />
  );
}
