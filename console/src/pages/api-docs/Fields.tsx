import { useState } from "react";
import type { ReactNode } from "react";
import styles from "./ApiDocs.module.css";
import { objectsIn, typeName } from "./openapi";
import type { JsonSchema, Schemas } from "./openapi";

/** Show a description, with its backquoted parts as code. */
export function Prose({ text }: { text: string }) {
  return text.split("`").map((part, index) => (index % 2 ? <code key={index}>{part}</code> : part));
}

/** A disclosure that renders its content only while open, because schemas can be recursive. */
export function Disclosure(props: { summary: ReactNode; open?: boolean; children: ReactNode }) {
  const [isOpen, setOpen] = useState(props.open ?? false);
  return (
    <details
      className={styles.disclosure}
      open={isOpen}
      onToggle={(event) => setOpen(event.currentTarget.open)}
    >
      <summary>{props.summary}</summary>
      {isOpen && props.children}
    </details>
  );
}

interface FieldProps {
  name: string;
  schema: JsonSchema;
  schemas: Schemas;
  notes: (string | false | undefined)[];
  description?: string;
}

export function Field({ name, schema, schemas, notes, description }: FieldProps) {
  const fallback = schema.default != null && `default ${JSON.stringify(schema.default)}`;
  return (
    <li>
      <div className="row">
        <code className={styles.name}>{name}</code>
        <code className="muted">{typeName(schema, schemas)}</code>
        <small>{[...notes, fallback].filter(Boolean).join(" · ")}</small>
      </div>
      {description && (
        <p className="muted">
          <Prose text={description} />
        </p>
      )}
      {objectsIn(schema, schemas).length > 0 && (
        <Disclosure summary={<small>Fields of {name}</small>}>
          <Fields schema={schema} schemas={schemas} />
        </Disclosure>
      )}
    </li>
  );
}

export function Fields({ schema, schemas }: { schema: JsonSchema; schemas: Schemas }) {
  const objects = objectsIn(schema, schemas);
  if (!objects.length) return <code className="muted">{typeName(schema, schemas)}</code>;
  return objects.map(({ properties = {}, required = [] }, index) => (
    <div key={index}>
      {objects.length > 1 && <small>{index ? "Or:" : "Either:"}</small>}
      <ul className={styles.fields}>
        {Object.entries(properties).map(([name, field]) => (
          <Field
            key={name}
            name={name}
            schema={field}
            schemas={schemas}
            notes={[required.includes(name) && "required"]}
            description={field.description}
          />
        ))}
      </ul>
    </div>
  ));
}
