/** The mapper's selection, suggestions and messages, and the actions that change them. */

import { useMemo, useState } from "react";
import { plural } from "@/ui/format";
import { pathKey } from "../expressions/paths";
import type { Path } from "../expressions/paths";
import { isPath } from "../expressions/tokens";
import { findField, updateField } from "../samples/shape";
import type { Shape } from "../samples/shape";
import { addField, addNamedFields, clearField, findLinks, takeOver, withFields } from "./edits";
import type { Link } from "./iteration";
import { hasWholeValue, isMapped, newTarget, withShape } from "./mapping";
import type { Target } from "./mapping";
import { withoutNull } from "./recipes/patterns";
import { nameOf } from "./rows";
import { asSeen, pairAgain, withKeys } from "./structure";
import { connectAll, drawLink, suggestLinks, SUGGESTIONS_MAX } from "./suggest";
import type { Suggestion } from "./suggest";
import type { useHistory } from "./useHistory";
import { withRepeats } from "./xml";

export type History = ReturnType<typeof useHistory<Target>>;

interface Message {
  text: string;
  /** The mapping that the message is about. Any later change hides the message. */
  root: Target;
  /** The mapping in which the new source is joined to the expression that it replaced. */
  combined?: Target;
}

function combine(root: Target, path: Path, replaced: string): Target {
  const operand = (text: string) => (isPath(text) || !text.includes("?") ? text : `(${text})`);
  return updateField(root, path, (field) => ({
    ...field,
    expression: `${operand(withoutNull(replaced))} & " " & ${withoutNull(field.expression)}`,
  }));
}

export function useMapper(
  history: History,
  input: Shape,
  isPlainXml: boolean,
  isOwnField: (name: string) => boolean = () => false,
) {
  const root = history.value;
  const { nest, flatten, repeats } = root;
  const sample = useMemo(
    () => asSeen(isPlainXml ? withRepeats(input, repeats ?? {}) : input, { nest, flatten }),
    [input, isPlainXml, nest, flatten, repeats],
  );
  const links = useMemo(() => findLinks(root), [root]);
  // Half-typed names would come and go in the source tree, so it gains them only between edits.
  const [settled, setSettled] = useState(links);
  const sources = useMemo(
    () =>
      withFields(
        sample,
        settled.map(({ source }) => source),
      ),
    [sample, settled],
  );
  const [chosen, setChosen] = useState<Path>();
  const [added, setAdded] = useState<{ path: Path; count: number }>();
  const [pending, setPending] = useState<Path>();
  const [suggested, setSuggested] = useState<{ root: Target; items: readonly Suggestion[] }>();
  const [message, setMessage] = useState<Message>();
  const selected = chosen && findField(root, chosen) ? chosen : undefined;
  const suggestions = suggested?.root === root ? suggested.items : [];

  const replacesOutput = hasWholeValue(root) ? ` The output is no longer ${root.expression}.` : "";

  function change(edited: Target, path: Path | undefined, text = "", combined?: Target) {
    const next = withKeys(sources, edited);
    history.set(next);
    setSettled(findLinks(next));
    setChosen(path);
    setPending(undefined);
    setMessage({ text, root: next, combined });
  }

  const withLinks = (more: readonly Link[]) => connectAll(sources, root, more);

  return {
    root,
    links,
    sources,
    selected,
    added,
    pending,
    suggestions,
    message: message?.root === root ? message : undefined,
    change,
    withLinks,
    setPending,
    setSuggestions: (items: readonly Suggestion[]) => setSuggested({ root, items }),
    select(path: Path) {
      setChosen(path);
      setSettled(links);
    },
    edit(next: Target, path: Path, group?: string) {
      history.set(withKeys(sources, next), group);
      setChosen(path);
    },
    setRepeats(path: Path, isList: boolean) {
      const answered = { ...root, repeats: { ...repeats, [pathKey(path)]: isList } };
      const marked = updateField(sources, path, (element) => ({ ...element, isList }));
      change(pairAgain(marked, answered), selected);
    },
    draw(link: Link) {
      const [next, path] = drawLink(sources, root, link);
      const [before, after] = [findField(root, path), findField(next, path)!];
      const replaced =
        before &&
        !before.children.length &&
        withoutNull(before.expression) !== withoutNull(after.expression)
          ? before.expression
          : "";
      const text = `Connected ${nameOf(link.source, "the input")} to ${nameOf(path, "the output")}`;
      const canCombine = replaced && !after.isList && /string|any/.test(after.type) && path.length;
      change(
        next,
        path,
        replaced ? `${text}, replacing ${withoutNull(replaced)}.` : `${text}.`,
        canCombine ? combine(next, path, replaced) : undefined,
      );
    },
    disconnect(path: Path) {
      change(
        updateField(root, path, clearField),
        path,
        `Disconnected ${nameOf(path, "all fields")}.`,
      );
    },
    /** Add a field inside the selected one if that can hold fields, and otherwise next to it. */
    add() {
      const field = selected && findField(root, selected);
      const isEmptyObject = field && !isMapped(field) && (field.type === "object" || field.isList);
      const parent = field?.children.length || isEmptyObject ? selected : selected?.slice(0, -1);
      const [next, path] = addField(root, parent ?? [], newTarget("field"));
      change(next, path, `Added a field.${replacesOutput}`);
      setAdded({ path, count: (added?.count ?? 0) + 1 });
    },
    addNamed(names: string) {
      const [next, paths] = addNamedFields(root, names);
      change(next, paths[0], `Added ${plural(paths.length, "field")}.${replacesOutput}`);
    },
    takeOver(source: Path) {
      const [next, path] = takeOver(sources, root, source);
      change(next, path, `Copied ${nameOf(source, "the input")} to the output.${replacesOutput}`);
    },
    importShape(shape: Shape) {
      const base = hasWholeValue(root) ? clearField(root) : root;
      change(withShape(base, shape), undefined, `Imported the fields.${replacesOutput}`);
    },
    suggest() {
      const open = { ...root, children: root.children.filter(({ name }) => !isOwnField(name)) };
      const items = suggestLinks(sources, open, undefined, SUGGESTIONS_MAX);
      const none = "No unmapped target field resembles a source field.";
      const more = items.length > SUGGESTIONS_MAX / 2 ? " Suggest again for further fields." : "";
      setSuggested({ root, items });
      setPending(undefined);
      setMessage({
        root,
        text: items.length ? `Review the suggestions, then accept them.${more}` : none,
      });
    },
    accept() {
      const accepted = suggestions.filter((each) => each.isChosen);
      change(withLinks(accepted), undefined, `Connected ${plural(accepted.length, "field")}.`);
    },
  };
}
