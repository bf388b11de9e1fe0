import { Link, useParams } from "wouter";
import { useRead } from "@/api/queries";
import { isWithheld } from "@/api/site";
import { useCan, useShares } from "@/app/session";
import { DeadLetterTable } from "@/pages/failures/DeadLetterTable";
import { DownloadRejectedRows } from "@/pages/failures/DownloadRejectedRows";
import { InDoubtEffects } from "@/pages/failures/InDoubtEffects";
import { SiteSharing } from "@/pages/sites/SiteSharing";
import { Badge, Card, Facts, Loaded, Page, Tabs, Time, useUrlState } from "@/ui";
import { formatCount } from "@/ui/format";
import { placeName } from "@/ui/siteNames";
import { Version } from "@/ui/Version";
import { Duration, ExecutionLink, Guarded } from "../cells";
import { businessKeys, needs } from "../execution";
import type { Execution } from "../execution";
import { ExecutionState } from "../ExecutionState";
import { processHref } from "../links";
import { Balance } from "./Balance";
import { Children } from "./Children";
import { ExecutionActions } from "./ExecutionActions";
import { ChangedRecordNotice } from "./ChangedRecordNotice";
import { Explanation } from "./Explanation";
import { InputAndResult } from "./Documents";
import { LoadProgress } from "./LoadProgress";
import { RetriedNotice } from "./RetriedNotice";
import { SentTo } from "./SentTo";
import { Steps } from "./Steps";
import { Timeline } from "./Timeline";
import { useDeadLetterCount, useSteps } from "./reads";
import { WithheldNotice } from "./WithheldNotice";

export default function ExecutionPage() {
  const { id } = useParams<{ id: string }>();
  const query = useRead("/executions/{execution}", { path: { execution: id } });
  const execution = query.data;
  return (
    <SiteSharing of={execution}>
      <Page
        title={execution?.process ?? "Execution"}
        parent={{ label: "Executions", href: "/executions" }}
        status={execution && <ExecutionState {...execution} />}
        description={
          <>
            <span className="mono">{id}</span>
            {execution && ` in ${placeName(execution)}`}
          </>
        }
        actions={execution && <ExecutionActions execution={execution} />}
      >
        <Loaded query={query}>{(loaded) => <Details execution={loaded} />}</Loaded>
      </Page>
    </SiteSharing>
  );
}

function Details({ execution }: { execution: Execution }) {
  const can = useCan();
  const [tab, setTab] = useUrlState("tab", "steps");
  const steps = useSteps(execution).data?.items;
  const hasChildren =
    Boolean(execution.parts_begun || execution.waits_for?.length) ||
    steps?.some(({ type }) => type === "dispatch");
  const hasTimeline = can(needs("execution.timeline", execution));
  const deadLetters = useDeadLetterCount(execution);
  const hasDeadLetters = deadLetters > 0 && can(needs("deadletter.list", execution));
  const tabs = [
    hasTimeline && { id: "steps", label: "Steps", content: <Steps execution={execution} /> },
    hasTimeline && { id: "timeline", label: "Timeline", content: <Timeline id={execution.id} /> },
    { id: "data", label: "Input and result", content: <InputAndResult execution={execution} /> },
    execution.sent_to && {
      id: "sent",
      label: "Sent to",
      content: <SentTo rows={execution.sent_to} />,
    },
    hasDeadLetters && {
      id: "dead-letters",
      label: (
        <>
          Dead letters <Badge>{formatCount(deadLetters)}</Badge>
        </>
      ),
      content: (
        <DeadLetterTable
          filter={{ execution: execution.part_of || execution.id }}
          download={<DownloadRejectedRows execution={execution} />}
        />
      ),
    },
    hasTimeline &&
      hasChildren && {
        id: "children",
        label: "Child executions",
        content: <Children execution={execution} />,
      },
    { id: "balance", label: "Balance", content: <Balance execution={execution} /> },
  ].filter((each) => typeof each === "object" && each !== null);
  return (
    <>
      <RetriedNotice execution={execution} />
      <Explanation execution={execution} />
      <ChangedRecordNotice execution={execution} />
      {execution.state !== "COMPLETED" && <WithheldNotice execution={execution} />}
      {execution.state === "IN_DOUBT" && (
        <Card>
          <InDoubtEffects execution={execution} />
        </Card>
      )}
      <LoadProgress execution={execution} />
      <Card>
        <Summary execution={execution} />
      </Card>
      <Tabs label="Execution" tabs={tabs} value={tab} onChange={setTab} />
    </>
  );
}

function Summary({ execution }: { execution: Execution }) {
  const { id, actor, origin, part_of: partOf, concurrency_key: concurrencyKey } = execution;
  const shares = useShares();
  const parent = partOf || /^execution:(.+)/.exec(actor)?.[1];
  return (
    <Facts
      items={{
        Process: <Link href={processHref(execution)}>{execution.process}</Link>,
        Version: <Version process={execution.process} version={execution.version} />,
        Accepted: <Time ms={execution.accepted_at_ms} exact />,
        Duration: <Duration execution={execution} />,
        "Started by": !parent && actor,
        File: execution.file && <Guarded text={execution.file} />,
        [execution.file ? "First record" : "Business keys"]:
          shares("business_keys") && businessKeys(execution),
        // A key that the runtime derives is a digest or `*`, which tells the user nothing.
        "Concurrency key": concurrencyKey &&
          !isWithheld(concurrencyKey) &&
          !/^(~record:|\*$)/.test(concurrencyKey) && <Guarded text={concurrencyKey} />,
        "Parent execution": parent && <ExecutionLink id={parent} />,
        "Repair or retry of": !partOf && origin !== id && <ExecutionLink id={origin} />,
        "Writes left out": [
          ...new Set(execution.skipped?.map((entry) => entry.split(" ")[0])),
        ].join(", "),
        "Started at step": execution.begins_at,
        "Resumed at step": execution.resumed_at,
      }}
    />
  );
}
