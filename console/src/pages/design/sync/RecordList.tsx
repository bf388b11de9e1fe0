import { useEffect, useState } from "react";
import { request } from "@/api/client";
import { usePages } from "@/api/paging";
import { READ_ONCE, useAction } from "@/api/queries";
import { Fold } from "@/designer/forms/Fold";
import { ActionButton, Badge, Button, ErrorNotice, Time, toast } from "@/ui";
import { Paged } from "@/ui/Paged";
import { plural } from "@/ui/format";
import { History } from "./History";
import { ManyAnswers } from "./ManyAnswers";
import type { WholeState } from "./ManyAnswers";
import { RecordValues } from "./RecordValues";
import { completion } from "./requests";
import type { Scope } from "./requests";
import { answersOf, nameOf, describeAction, describeAnswer } from "./states";
import type { Answer, SyncRecord } from "./states";
import styles from "./sync.module.css";
import { useSystems } from "./systems";
import { Value } from "./Value";

const PAGE_SIZE = 20;
const ANSWERED = "Your answer was applied.";

interface Context {
  scope: Scope;
  disabledReason?: string;
}

interface ItemProps extends Context {
  item: SyncRecord;
  isSelected: boolean;
  onSelect?: (isSelected: boolean) => void;
  onAnswered: () => Promise<unknown>;
}

function RecordItem(props: ItemProps) {
  const { scope, disabledReason, item, onSelect } = props;
  const systems = useSystems();
  const name = nameOf(item);
  const { id } = name;
  async function send(choice: { answer: Answer; candidate?: string; reason?: string }) {
    const body = { ...name, ...choice };
    const started = request("post", "/syncs/{environment}/{process}/resolve", {
      path: scope,
      site: scope.site,
      body,
    });
    const { answers = [] } = await completion(scope, started);
    await props.onAnswered();
    const skipped = answers.find((each) => each.skipped);
    if (skipped) {
      const applied = answers.reduce((sum, each) => sum + each.answered, 0);
      const which = applied ? ` to ${plural(skipped.skipped, "record")}` : "";
      throw new Error(`The answer was not applied${which}: ${skipped.reason}`);
    }
  }
  const action = useAction(async (choice: Parameters<typeof send>[0]) => {
    await send(choice);
    toast(ANSWERED);
  });
  function button(answer: Answer, candidate?: string) {
    const [label, consequence] = describeAnswer(answer, systems, item);
    const common = { small: true, need: { permission: "sync.resolve", ...scope }, disabledReason };
    return consequence ? (
      <ActionButton
        key={answer}
        {...common}
        label={label}
        title={`${item.record} ${id}`}
        isDestructive={answer === "delete"}
        done={ANSWERED}
        run={(reason) => send({ answer, reason })}
      >
        <p>{consequence}</p>
      </ActionButton>
    ) : (
      <Button
        key={answer}
        {...common}
        busy={action.isPending}
        onClick={() => action.mutate({ answer, candidate })}
      >
        {label}
      </Button>
    );
  }
  const candidates = item.candidates.map((candidate) => ({
    ...candidate,
    side: name.side === "source" ? ("target" as const) : ("source" as const),
    isCandidate: true,
    action: item.answers.includes("link") && button("link", candidate.id),
  }));
  return (
    <article className={styles.record} aria-label={`${item.record} ${id}`}>
      <div className="row spread">
        <div className="row">
          {onSelect && (
            <input
              type="checkbox"
              aria-label={`Select ${item.record} ${id}`}
              checked={props.isSelected}
              onChange={({ target }) => onSelect(target.checked)}
            />
          )}
          <h3>
            {item.record} {id}
          </h3>
          <Badge>{describeAction(item.state)}</Badge>
          {item.retry_at_ms > 0 && (
            <small>
              Next attempt due <Time ms={item.retry_at_ms} />
            </small>
          )}
        </div>
        <div className="row">
          {item.answers.map((answer) => answer !== "link" && button(answer))}
        </div>
      </div>
      <ErrorNotice error={action.error} />
      <RecordValues pair={item} candidates={candidates} />
      {item.lost.map((lost, index) => (
        <p key={index}>
          <code>{lost.field}</code> in {systems[lost.side]} was overwritten <Time ms={lost.at_ms} />
          . It was:{" "}
          <mark>
            <Value value={lost.value} />
          </mark>
        </p>
      ))}
      <Fold title="History" count={0}>
        <History {...{ scope, name, disabledReason }} />
      </Fold>
    </article>
  );
}

interface Props extends Context {
  filter: { record: string; state?: string; search?: string };
  /** The number of records in each state of the filter. */
  counts: Record<string, number>;
  /** Changes when the records may have. Reading them is audited, so no timer repeats it. */
  revision: string;
}

export function RecordList({ filter, counts, revision, ...context }: Props) {
  const target = {
    path: context.scope,
    site: context.scope.site,
    query: { ...filter, limit: PAGE_SIZE },
  };
  const query = usePages("/syncs/{environment}/{process}/records", target, READ_ONCE);
  const { refetch, fetchNextPage } = query;
  useEffect(() => void refetch(), [refetch, revision]);
  // One request searches only a part of a large sync.
  const isSearching = query.hasNextPage && !query.isError && (query.data?.length ?? 0) < PAGE_SIZE;
  useEffect(() => {
    if (isSearching && !query.isFetching) void fetchNextPage();
  }, [isSearching, query.isFetching, fetchNextPage]);

  const [keys, setKeys] = useState<string[]>([]);
  const [whole, setWhole] = useState<WholeState>();
  const items = query.data ?? [];
  const open = items.filter((item) => answersOf(item).length);
  const selected = open.filter((x) => (whole ? x.state === whole.state : keys.includes(keyOf(x))));
  function select(state?: WholeState, records: SyncRecord[] = []) {
    setWhole(state);
    setKeys(records.map(keyOf));
  }
  const toggle = (item: SyncRecord) => (isSelected: boolean) =>
    select(undefined, isSelected ? [...selected, item] : selected.filter((each) => each !== item));
  return (
    <>
      <ManyAnswers
        {...{ ...context, counts, selected, whole }}
        record={filter.record}
        items={open}
        onSelect={select}
        onAnswered={() => {
          select();
          return refetch();
        }}
      />
      <Paged query={query}>
        {() =>
          items.length ? (
            items.map((item) => (
              <RecordItem
                key={keyOf(item)}
                {...context}
                item={item}
                isSelected={selected.includes(item)}
                onSelect={open.length > 1 && open.includes(item) ? toggle(item) : undefined}
                onAnswered={refetch}
              />
            ))
          ) : (
            <p className="muted">{isSearching ? "Searching…" : "There is no such record."}</p>
          )
        }
      </Paged>
    </>
  );
}

function keyOf({ record, source_id, target_id }: SyncRecord): string {
  return JSON.stringify([record, source_id, target_id]);
}
