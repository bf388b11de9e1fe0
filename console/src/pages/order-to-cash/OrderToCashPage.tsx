import { ListChecks, Rocket, Table2 } from "lucide-react";
import { Link } from "wouter";
import type { Schema } from "@/api/client";
import { useAll } from "@/api/paging";
import { useRead } from "@/api/queries";
import { useCaller } from "@/app/session";
import { useDeployedFiles } from "@/designer/forms/useDeployedFiles";
import { useApplications } from "@/pages/connections/applications/profiles";
import type { Files } from "@/pages/design/files";
import { ProcessState } from "@/pages/design/processes/status";
import type { Deployment } from "@/pages/design/processes/status";
import { processHref } from "@/pages/executions/links";
import { Card, DataTable, LinkButton, Loaded, Loading, Notice, Page, TextField } from "@/ui";
import { useUrlState } from "@/ui";
import { DialogButton } from "@/ui/DialogButton";
import { formatList } from "@/ui/format";
import { ManualLink } from "@/ui/ManualLink";
import { firstDuplicate, isConfirmed } from "./pairs";
import { PairsCard } from "./PairsCard";
import { ReviewDialog } from "./ReviewDialog";
import { SideCard } from "./SideCard";
import { sideOf } from "./sides";
import { useChoices } from "./useChoices";
import { TABLES, usePairs } from "./usePairs";
import type { Setup } from "./usePairs";

type Template = Schema<"TemplateChoices">;

export default function OrderToCashPage() {
  const [environment] = useUrlState("environment", "dev");
  const template = useRead("/templates/order-to-cash", {}, { staleTime: "static" });
  const active = useAll("/processes", { query: { environment } });
  return (
    <Page
      title="Order to cash"
      parent={{ label: "Processes", href: "/processes" }}
      description={
        <>
          Connect a shop with an ERP in {environment}.{" "}
          <ManualLink page="order-to-cash.md" about="Order to cash" />
        </>
      }
    >
      <Loaded query={template}>
        {(loaded) => {
          if (active.isLoading) return <Loading />;
          const own = (active.data ?? []).filter(
            (each) => loaded.processes.includes(each.process) && !each.deleted_at_ms,
          );
          if (!own.length) return <Form key={environment} {...{ environment }} template={loaded} />;
          if (own.length === loaded.processes.length)
            return <Deployed {...{ environment }} rows={own} />;
          return (
            <Notice tone="warning">
              {environment} already has {formatList(own.map(({ process }) => process))}, which the
              template would replace. Start again in another environment.
            </Notice>
          );
        }}
      </Loaded>
    </Page>
  );
}

function Form({ environment, template }: { environment: string; template: Template }) {
  const { choices, choose, forget } = useChoices(environment);
  const applications = useApplications();
  const deployed = useDeployedFiles(environment);
  if (deployed.isLoading || !applications.length) return <Loading />;
  const cards = (["shop", "erp"] as const).map((role) => {
    const parts = template[role].map((part) => {
      const application = applications.find(({ name }) => name === part.name)!;
      return { ...part, application, title: application.title };
    });
    const part = parts.find(({ name }) => name === choices[role]);
    const side =
      part && sideOf(part, environment, deployed.files, choices.connections?.[part.name]);
    return { role, parts, side };
  });
  const [shop, erp] = cards.map(({ side }) => side);
  return (
    <>
      <div className="columns">
        {cards.map((card) => (
          <SideCard key={card.role} {...{ ...card, choices, choose }} />
        ))}
      </div>
      {shop?.connection && erp?.connection ? (
        <Details
          {...{ shop, erp, choices, choose }}
          processes={template.processes}
          deployed={deployed.files}
          onDeployed={forget}
        />
      ) : (
        <p className="muted">
          Sign in to both. You then confirm how their taxes and payment methods correspond. This
          browser keeps your entries, and nothing runs until you deploy.
        </p>
      )}
    </>
  );
}

function Details(props: Setup & { processes: string[]; deployed: Files; onDeployed: () => void }) {
  const { shop, erp, choices, choose } = props;
  const { environment } = shop;
  const tables = [usePairs("taxes", props), usePairs("payment-methods", props)];
  const firstDay = choices.firstDay ?? new Date().toISOString().slice(0, "YYYY-MM-DD".length);
  const questions = [...shop.values, ...erp.values];
  const values = Object.fromEntries(
    questions.map(({ name }) => [name, choices.values?.[name] ?? ""]),
  );
  const problems = [
    ...questions.map(
      ({ name, title, is_required }) =>
        is_required && !values[name]!.trim() && `${title} is required.`,
    ),
    ...tables.map(({ title, edits, pairs, isReading }) => {
      const duplicate = firstDuplicate(pairs);
      if (duplicate) return `${duplicate} is paired twice.`;
      return (isReading || !isConfirmed(edits, pairs)) && `Check the ${title.toLowerCase()} first.`;
    }),
    !firstDay && "Enter the first day.",
  ];
  const body = {
    ...{ environment, values, shop: shop.name, erp: erp.name },
    first_day: firstDay,
    owner: useCaller().name,
    rows: Object.fromEntries(tables.map(({ table, pairs }) => [table, pairs])),
  };
  const problem = problems.find(Boolean) || undefined;
  return (
    <>
      {tables.map((state) => (
        <PairsCard key={state.table} state={state} />
      ))}
      <Card title="Start">
        <div className="row spread">
          <TextField
            label="First day"
            type="date"
            hint={`Orders that were placed before this day in UTC stay in ${shop.title}.`}
            value={firstDay}
            onChange={(day) => choose({ firstDay: day })}
          />
          <div className="row">
            <span className="muted">{problem}</span>
            <DialogButton
              variant="primary"
              icon={Rocket}
              need={{ permission: "process.apply", environment }}
              disabledReason={problem}
              dialog={(onClose) => <ReviewDialog {...{ ...props, onClose }} choices={body} />}
            >
              Review and deploy
            </DialogButton>
          </div>
        </div>
      </Card>
    </>
  );
}

function Deployed({ environment, rows }: { environment: string; rows: Deployment[] }) {
  return (
    <>
      <Notice tone="success">Order to cash is deployed in {environment}.</Notice>
      <Card flush>
        <DataTable
          label="Processes"
          rows={rows}
          rowKey={({ process }) => process}
          empty={null}
          columns={[
            {
              header: "Process",
              cell: (row) => <Link href={processHref(row)}>{row.process}</Link>,
            },
            { header: "State", cell: (row) => <ProcessState deployment={row} /> },
          ]}
        />
      </Card>
      <div className="row">
        <LinkButton
          variant="primary"
          icon={ListChecks}
          href={`/executions?${new URLSearchParams({ environment })}`}
        >
          See executions
        </LinkButton>
        {Object.entries(TABLES).map(([table, { title }]) => (
          <LinkButton key={table} icon={Table2} href={`/tables/lookup/${environment}/${table}`}>
            Change the {title.toLowerCase()}
          </LinkButton>
        ))}
      </div>
    </>
  );
}
