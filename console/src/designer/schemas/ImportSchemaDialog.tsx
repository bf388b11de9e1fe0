import { keepPreviousData, useQuery } from "@tanstack/react-query";
import { useCallback, useId, useMemo, useState } from "react";
import { request } from "@/api/client";
import {
  Button,
  CancelButton,
  Checkbox,
  Dialog,
  ErrorNotice,
  Notice,
  Select,
  TextField,
} from "@/ui";
import { FormContext } from "../forms/context";
import { useSettled } from "../forms/useSettled";
import { useSamples } from "../samples/SampleProvider";
import { FileSource, TableSource } from "./importSources";
import type { ImportSource } from "./importSources";
import { ShapeTree } from "./ShapeTree";

const ORIGINS = { "Files or pasted text": FileSource, "A database table": TableSource };
const CHOICE_LABELS = { main: "Main file", select: "Part to import" };
const NOTES_SHOWN = 10;
const NO_ANSWERS = { main: "", select: "", lists: [] as string[] };

interface Props {
  taken: readonly string[];
  onImport: (name: string, files: Record<string, string>) => void;
  onClose: () => void;
}

function freeName(wanted: string, taken: readonly string[]): string {
  const base =
    wanted
      .toLowerCase()
      .match(/[a-z0-9]+/g)
      ?.join("-")
      .slice(0, 60) ?? "schema";
  let name = base;
  for (let number = 2; taken.includes(name); number++) name = `${base}-${number}`;
  return name;
}

/** Import a schema, and show its fields before it is added to the draft. */
export default function ImportSchemaDialog({ taken, onImport, onClose }: Props) {
  const { environment } = useSamples();
  const id = useId();
  const [origin, setOrigin] = useState<keyof typeof ORIGINS>("Files or pasted text");
  // The revision stands for the uploads in the query key.
  const [input, setInput] = useState<{ source?: ImportSource; revision: number }>({ revision: 0 });
  const [answers, setAnswers] = useState(NO_ANSWERS);
  const [asked, setAsked] = useState<{ main?: string[]; select?: string[] }>({});
  const [typedName, setName] = useState<string>();
  const setSource = useCallback((source?: ImportSource) => {
    setInput(({ revision }) => ({ source, revision: revision + 1 }));
    setAnswers(NO_ANSWERS);
    setAsked({});
  }, []);
  const name = typedName ?? freeName(answers.select || (input.source?.name ?? ""), taken);
  const wanted = useMemo(() => ({ ...input, ...answers, name }), [input, answers, name]);
  const settled = useSettled(wanted);
  const { source, revision, ...options } = settled;
  const query = useQuery({
    queryKey: ["schema import", id, revision, options],
    queryFn: ({ signal }) =>
      request("post", "/schemas/import", { body: { ...source, ...options }, signal }),
    enabled: !!source,
    placeholderData: keepPreviousData,
    staleTime: "static",
    gcTime: 0,
    refetchInterval: false,
  });
  const result = input.source && query.data;
  const choices = result?.choice
    ? { ...asked, [result.choice.option]: result.choice.values }
    : asked;
  function answer(option: keyof typeof CHOICE_LABELS, value: string) {
    setAsked(option === "main" ? { main: choices.main } : choices);
    setAnswers({ ...answers, select: "", [option]: value });
  }
  function setRepeats(element: string, repeats: boolean) {
    const others = answers.lists.filter((each) => each !== element);
    setAnswers({ ...answers, lists: repeats ? [...others, element] : others });
  }
  const elements = [...new Set([...(result?.single ?? []), ...answers.lists])].sort();
  const Source = ORIGINS[origin];
  return (
    <Dialog title="Import a schema" size="wide" onClose={onClose}>
      <Select
        label="Import from"
        value={origin}
        options={Object.keys(ORIGINS)}
        onChange={(next) => {
          setOrigin(next as typeof origin);
          setSource();
        }}
      />
      <FormContext value={{ environment, problems: [] }}>
        <Source onChange={setSource} />
      </FormContext>
      {(["main", "select"] as const).map(
        (option) =>
          choices[option] && (
            <Select
              key={option}
              label={CHOICE_LABELS[option]}
              value={answers[option]}
              options={[{ value: "", label: "Choose one" }, ...choices[option]]}
              onChange={(value) => answer(option, value)}
            />
          ),
      )}
      {elements.length > 0 && (
        <div className="row" role="group" aria-labelledby={id}>
          <strong id={id}>Which elements can repeat?</strong>
          {elements.map((element) => (
            <Checkbox
              key={element}
              label={element}
              checked={answers.lists.includes(element)}
              onChange={(repeats) => setRepeats(element, repeats)}
            />
          ))}
        </div>
      )}
      <ErrorNotice error={query.error} />
      {result?.shape && <ShapeTree view={result.shape} />}
      {result?.notes.slice(0, NOTES_SHOWN).map((note) => (
        <small key={note}>Note: {note}.</small>
      ))}
      {input.source && <TextField label="Schema name" value={name} onChange={setName} />}
      {taken.includes(name) && (
        <Notice tone="warning">This replaces the schema {name}, which others may use.</Notice>
      )}
      <div className="row end">
        <CancelButton />
        <Button
          variant="primary"
          busy={settled !== wanted || query.isFetching}
          disabledReason={result?.shape ? undefined : "Choose what to import first."}
          onClick={() => result && onImport(name, result.files)}
        >
          Use schema
        </Button>
      </div>
    </Dialog>
  );
}
