import { MoveRight } from "lucide-react";
import { appearanceOf } from "@/diagram/appearance";
import { setValue } from "@/process/edit";
import type { Process } from "@/process/model";
import { canMove, insertStep, slotKeyPath, wrapStep } from "@/process/stepEdits";
import type { Component } from "../forms/components";
import { move } from "./actions";
import type { PaletteRequest } from "./actions";
import { Picker } from "./Picker";
import type { Choice } from "./Picker";
import type { EditorStore } from "./store";
import {
  describeSlot,
  mainList,
  newSettings,
  newStep,
  stepComponents,
  triggerComponents,
} from "./templates";
import type { Vocabulary } from "./useVocabulary";

const GROUPS = new Map([
  ["transform", "Transform"],
  ["control", "Control flow"],
  ["lists", "Lists"],
  ["output", "Output"],
  ["imported", "Imported APIs"],
  ["connector", "Connectors"],
  ["waiting", "Waiting"],
  ["state", "State"],
  ["data", "Encoding"],
  ["internal", "Inside Molecule"],
  ["http", "HTTP"],
  ["watch", "Files and databases"],
  ["brokers", "Message brokers"],
]);
const COMMON = ["map", "http.request", "decision", "foreach", "sql.query", "respond"];

function toChoices(components: Component[], choose: (component: Component) => void): Choice[] {
  const order = [...GROUPS.keys()];
  const isCommon = ({ type }: Component) => components.length > 30 && COMMON.includes(type);
  const rank = (each: Component) =>
    isCommon(each)
      ? COMMON.indexOf(each.type) - COMMON.length
      : order.indexOf(each.category) + 1 || Infinity;
  return components
    .toSorted((one, other) => rank(one) - rank(other))
    .map((component) => ({
      ...appearanceOf(component.type),
      name: component.type,
      group: isCommon(component) ? "Common" : (GROUPS.get(component.category) ?? "Extensions"),
      description: component.summary,
      note: component.installed ? undefined : "Not installed",
      choose: () => choose(component),
    }));
}

interface Props {
  request: PaletteRequest;
  store: EditorStore;
  process: Process;
  vocabulary: Vocabulary;
  onClose: () => void;
}

function describe({ request, store, process, vocabulary }: Props) {
  const steps = stepComponents(vocabulary.catalog);
  const create = (component: Component) => newStep(component, process, vocabulary);
  switch (request.to) {
    case "insert": {
      const { slot } = request;
      const choices = toChoices(steps, (component) =>
        store.edit((text) => insertStep(text, slot, create(component)), slotKeyPath(slot)),
      );
      return { title: `Add a step ${describeSlot(slot)}`, placeholder: "Search steps", choices };
    }
    case "wrap": {
      const { step } = request;
      const choices = toChoices(steps.filter(mainList), (block) =>
        store.edit((text) => wrapStep(text, step, create(block), mainList(block)!), step.keyPath),
      );
      return { title: `Wrap ${step.id} in a block`, placeholder: "Search blocks", choices };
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
    case "change-trigger": {
      const choices = toChoices(triggerComponents(vocabulary.catalog), (trigger) => {
        if (trigger.type === process.trigger?.type) return;
        store.edit(
          (text) => setValue(text, ["trigger"], newSettings(trigger, vocabulary)),
          ["trigger"],
        );
      });
      return { title: "Choose a trigger", placeholder: "Search triggers", choices };
    }
  }
}

/** Ask which step to add, which block to wrap a step in, where to move it, or for a trigger. */
export function Palette(props: Props) {
  return <Picker {...describe(props)} onClose={props.onClose} />;
}
