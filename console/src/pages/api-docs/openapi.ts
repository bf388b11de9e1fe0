/** Read the parts of an OpenAPI document that the reference shows. */

export interface JsonSchema {
  $ref?: string;
  type?: string;
  description?: string;
  properties?: Record<string, JsonSchema>;
  required?: string[];
  items?: JsonSchema;
  additionalProperties?: JsonSchema | boolean;
  anyOf?: JsonSchema[];
  oneOf?: JsonSchema[];
  enum?: unknown[];
  const?: unknown;
  default?: unknown;
  minimum?: number;
}

export type Schemas = Record<string, JsonSchema>;
export type Content = Record<string, { schema?: JsonSchema }>;

export interface Parameter {
  name: string;
  in: string;
  required?: boolean;
  description?: string;
  schema?: JsonSchema;
}

interface OperationObject {
  tags?: string[];
  description?: string;
  parameters?: Parameter[];
  requestBody?: { content: Content };
  responses: Record<string, { description: string; content?: Content }>;
}

export interface OpenApi {
  info: { version: string };
  paths: Record<string, Record<string, OperationObject>>;
  components: { schemas: Schemas };
}

export interface Operation extends OperationObject {
  id: string;
  method: string;
  path: string;
  group: string;
  summary: string;
  details: string;
}

const GROUP_NAMES: Record<string, string> = {
  deadletters: "Dead letters",
  routes: "Notification routes",
};

export function listOperations(document: OpenApi): Operation[] {
  return Object.entries(document.paths).flatMap(([path, methods]) =>
    Object.entries(methods).map(([name, operation]) => {
      const method = name.toUpperCase();
      const tag = operation.tags?.[0] ?? "other";
      const group = GROUP_NAMES[tag] ?? tag.charAt(0).toUpperCase() + tag.slice(1);
      const [summary = "", ...rest] = (operation.description ?? "").split("\n\n");
      const details = rest.join(" ");
      return { ...operation, id: `${method} ${path}`, method, path, group, summary, details };
    }),
  );
}

export function matches({ id, group, description }: Operation, search: string): boolean {
  const text = `${id} ${group} ${description ?? ""}`.toLowerCase();
  return search
    .toLowerCase()
    .split(/\s+/)
    .every((word) => text.includes(word));
}

function referenceName(reference: string): string {
  return reference.slice(reference.lastIndexOf("/") + 1);
}

function resolve(schema: JsonSchema, schemas: Schemas): JsonSchema {
  return schema.$ref ? (schemas[referenceName(schema.$ref)] ?? {}) : schema;
}

function valueSchema({ items, additionalProperties: values }: JsonSchema): JsonSchema | undefined {
  return items ?? (typeof values === "object" ? values : undefined);
}

/** Describe a schema in TypeScript's notation, such as `Execution[] | null`. */
export function typeName(schema: JsonSchema, schemas: Schemas): string {
  const values = resolve(schema, schemas).enum ?? ("const" in schema ? [schema.const] : null);
  if (values) return values.map((value) => JSON.stringify(value)).join(" | ");
  if (schema.$ref) return referenceName(schema.$ref);
  const choices = schema.anyOf ?? schema.oneOf;
  if (choices) return choices.map((choice) => typeName(choice, schemas)).join(" | ");
  const inner = valueSchema(schema);
  if (!inner) return schema.type ?? "any";
  const name = typeName(inner, schemas);
  if (!schema.items) return `Record<string, ${name}>`;
  return name.includes(" | ") ? `(${name})[]` : `${name}[]`;
}

/** Return the objects with named fields that a value is, or contains as its items. */
export function objectsIn(schema: JsonSchema, schemas: Schemas, depth = 4): JsonSchema[] {
  const target = resolve(schema, schemas);
  if (target.properties) return [target];
  const inner = valueSchema(target);
  const parts = target.anyOf ?? target.oneOf ?? (inner ? [inner] : []);
  return depth ? parts.flatMap((part) => objectsIn(part, schemas, depth - 1)) : [];
}

/** Return a value with only the required fields. Strings are placeholders, such as `PROCESS`. */
function example(schema: JsonSchema, schemas: Schemas, name: string, depth = 5): unknown {
  const target = resolve(schema, schemas);
  if (!depth) return null;
  if (target.enum) return target.enum[0];
  if ("const" in target) return target.const;
  const choice = (target.anyOf ?? target.oneOf)?.[0];
  if (choice) return example(choice, schemas, name, depth - 1);
  switch (target.type) {
    case "string":
      return name.toUpperCase();
    case "integer":
    case "number":
      return target.minimum ?? 1;
    case "boolean":
      return true;
    case "array":
      return [example(target.items ?? {}, schemas, name, depth - 1)];
    default:
      return Object.fromEntries(
        (target.required ?? []).map((field) => [
          field,
          example(target.properties?.[field] ?? {}, schemas, field, depth - 1),
        ]),
      );
  }
}

export function curlExample(operation: Operation, schemas: Schemas): string {
  const { method, parameters = [], requestBody } = operation;
  const required = (place: string) =>
    parameters.filter((each) => each.required && each.in === place).map(({ name }) => name);
  const path = operation.path.replace(/\{(\w+)\}/g, (_, name: string) => name.toUpperCase());
  const query = required("query").map((name) => `${name}=${name.toUpperCase()}`);
  const url = `"$MOLECULE_URL${path}${query.length ? "?" : ""}${query.join("&")}"`;
  const lines = [
    method === "GET" ? `curl ${url}` : `curl -X ${method} ${url}`,
    '--cacert "$MOLECULE_CA"',
    '-H "Authorization: Bearer $MOLECULE_TOKEN"',
    ...required("header").map((name) => `-H "${name}: VALUE"`),
  ];
  const body = requestBody?.content["application/json"]?.schema;
  if (body) {
    const json = JSON.stringify(example(body, schemas, "value")).replaceAll("'", "'\\''");
    lines.push('-H "Content-Type: application/json"', `-d '${json}'`);
  }
  return lines.join(" \\\n  ");
}
