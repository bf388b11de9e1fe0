import { Copy } from "lucide-react";
import { Badge, Button, toast } from "@/ui";
import styles from "./ApiDocs.module.css";
import { Disclosure, Field, Fields, Prose } from "./Fields";
import { curlExample } from "./openapi";
import type { Content, Operation, Schemas } from "./openapi";

export function OperationDetails({
  operation,
  schemas,
}: {
  operation: Operation;
  schemas: Schemas;
}) {
  const { details, parameters = [], requestBody, responses } = operation;
  const command = curlExample(operation, schemas);
  const copy = () =>
    navigator.clipboard.writeText(command).then(
      () => toast("Copied the command."),
      () => toast("The browser refused to copy. Select the command instead.", "danger"),
    );
  return (
    <div className={`columns ${styles.details}`}>
      <div className="stack">
        {details && (
          <p>
            <Prose text={details} />
          </p>
        )}
        <div className="row spread">
          <h3>Example</h3>
          <Button small icon={Copy} onClick={copy}>
            Copy
          </Button>
        </div>
        <pre className="code" role="group" aria-label="curl command" tabIndex={0}>
          {command}
        </pre>
        {parameters.length > 0 && (
          <div>
            <h3>Parameters</h3>
            <ul className={styles.fields}>
              {parameters.map(({ name, in: place, required, description, schema = {} }) => (
                <Field
                  key={`${place} ${name}`}
                  {...{ name, schema, schemas, description }}
                  notes={[place, required && "required"]}
                />
              ))}
            </ul>
          </div>
        )}
        {requestBody && (
          <div>
            <h3>Request body</h3>
            <Body content={requestBody.content} schemas={schemas} />
          </div>
        )}
      </div>
      <div className="stack">
        <h3>Responses</h3>
        {Object.entries(responses).map(([status, { description, content = {} }], index) => (
          <Disclosure
            key={status}
            open={index === 0}
            summary={
              <>
                <Badge tone={status < "400" ? "success" : "danger"}>
                  {status === "default" ? "Error" : status}
                </Badge>{" "}
                <Prose text={description} />
              </>
            }
          >
            <Body content={content} schemas={schemas} />
          </Disclosure>
        ))}
      </div>
    </div>
  );
}

function Body({ content, schemas }: { content: Content; schemas: Schemas }) {
  return Object.entries(content).map(([mediaType, { schema }]) => (
    <div key={mediaType}>
      {mediaType !== "application/json" && <p className="mono muted">{mediaType}</p>}
      {schema && <Fields schema={schema} schemas={schemas} />}
    </div>
  ));
}
