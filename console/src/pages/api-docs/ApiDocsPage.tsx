import { useQuery } from "@tanstack/react-query";
import { Download, SearchX } from "lucide-react";
import { useEffect, useRef } from "react";
import { READ_ONCE } from "@/api/queries";
import { Badge, Card, EmptyState, Loaded, Page, Select, TextField, useUrlState } from "@/ui";
import type { Tone } from "@/ui";
import styles from "./ApiDocs.module.css";
import { Prose } from "./Fields";
import { listOperations, matches } from "./openapi";
import type { OpenApi, Operation, Schemas } from "./openapi";
import { OperationDetails } from "./OperationDetails";

const DOCUMENT_URL = "/api/openapi.json";
const TONES: Record<string, Tone> = {
  GET: "info",
  POST: "success",
  PUT: "warning",
  DELETE: "danger",
};

async function loadDocument(): Promise<OpenApi> {
  const response = await fetch(DOCUMENT_URL);
  if (!response.ok) throw new Error(`${DOCUMENT_URL} responded with status ${response.status}.`);
  return response.json();
}

export default function ApiDocsPage() {
  const query = useQuery({ queryKey: [DOCUMENT_URL], queryFn: loadDocument, ...READ_ONCE });
  return (
    <Page
      title="API reference"
      status={query.data && <Badge>{query.data.info.version}</Badge>}
      description={
        <Prose text="The console and the CLI use only this REST API. To call it from a script, create a token with `molecule token create`." />
      }
      actions={
        <a className="button" href={DOCUMENT_URL} download>
          <Download size={15} aria-hidden />
          Download OpenAPI
        </a>
      }
    >
      <Loaded query={query}>{(document) => <Reference document={document} />}</Loaded>
    </Page>
  );
}

function Reference({ document }: { document: OpenApi }) {
  const [search, setSearch] = useUrlState("q");
  const [group, setGroup] = useUrlState("group");
  const operations = listOperations(document);
  const groups = [...new Set(operations.map((each) => each.group))];
  const found = operations.filter(
    (each) => (!group || each.group === group) && matches(each, search),
  );
  return (
    <>
      <div className="filters">
        <TextField
          label="Search"
          type="search"
          placeholder="Path, method or description"
          size={36}
          value={search}
          onChange={setSearch}
        />
        <Select
          label="Group"
          value={group}
          onChange={setGroup}
          options={[{ value: "", label: "All groups" }, ...groups.toSorted()]}
        />
        <small role="status" className={styles.count}>
          {found.length} of {operations.length} operations
        </small>
      </div>
      {!found.length && (
        <EmptyState icon={SearchX} title="No operation matches">
          Use fewer words, or search all groups.
        </EmptyState>
      )}
      {groups.map((name) => {
        const members = found.filter((each) => each.group === name);
        return (
          members.length > 0 && (
            <Card key={name} title={name} flush>
              {members.map((each) => (
                <OperationRow
                  key={each.id}
                  operation={each}
                  schemas={document.components.schemas}
                />
              ))}
            </Card>
          )
        );
      })}
    </>
  );
}

function OperationRow({ operation, schemas }: { operation: Operation; schemas: Schemas }) {
  const [selected, select] = useUrlState("operation");
  const isOpen = selected === operation.id;
  const row = useRef<HTMLButtonElement>(null);
  useEffect(() => {
    if (isOpen) row.current?.scrollIntoView({ block: "nearest" });
  }, [isOpen]);
  return (
    <div className={styles.operation}>
      <button
        ref={row}
        type="button"
        aria-expanded={isOpen}
        onClick={() => select(isOpen ? "" : operation.id)}
      >
        <Badge tone={TONES[operation.method]}>{operation.method}</Badge>
        <code>{operation.path}</code>
        <span className="muted">
          <Prose text={operation.summary} />
        </span>
      </button>
      {isOpen && <OperationDetails operation={operation} schemas={schemas} />}
    </div>
  );
}
