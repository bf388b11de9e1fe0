/** The starting points of a new process: a blank one, and the three integration patterns. */

import { ArrowLeftRight, FilePlus, Layers, RefreshCw } from "lucide-react";
import type { LucideIcon } from "lucide-react";
import { printEntry } from "@/process/print";
import { PLACEHOLDER, withConnection } from "../draft/connections";
import type { Files } from "../files";

const ADDRESSES = {
  http: { base_url: `https://${PLACEHOLDER}` },
  sql: { url: `sqlite:////${PLACEHOLDER}.db` },
};

export interface Template {
  title: string;
  icon: LucideIcon;
  summary: string;
  /** The settings that the user must add before deploying. */
  needs: string;
  /** The process file below its name and owner. NAME stands for the process's name. */
  process: string;
  /** The connector of each connection, by the suffix of the connection's name. */
  connections?: Record<string, keyof typeof ADDRESSES>;
  /** The items of `cases` in the test file. The first one supplies the sample data. */
  cases?: string;
}

const BLANK: Template = {
  title: "Blank",
  icon: FilePlus,
  summary: "Start with a manual trigger and add your own steps.",
  needs: "Needs at least one step.",
  process: `
trigger: {type: manual}
steps: []
`,
};

const REQUEST_RESPONSE: Template = {
  title: "Request-response",
  icon: ArrowLeftRight,
  summary: "Serve an HTTP endpoint that asks another service and responds at once.",
  needs: "Needs the base URL of the service to call.",
  connections: { api: "http" },
  process: `
description: Quote the price of an article.
trigger:
  type: http.listen
  method: POST
  path: /NAME
steps:
  - id: check-request
    type: validate
    schema:
      type: object
      required: [article, quantity]
  - id: get-price
    type: http.request
    connection: NAME-api
    method: GET
    path: /prices/\${article}
    timeout: 10s
    output: {into: pricing}
  - id: build-quote
    type: map
    to:
      article: article
      total: pricing.price * quantity
  - id: send-quote
    type: respond
    status: 200
`,
  cases: `
  - name: quotes the total price
    input: [{article: A-100, quantity: 3}]
    answers:
      get-price: {status: 200, body: {price: 12.5}}
    expect:
      answer: {status: 200, body: {article: A-100, total: 37.5}}
`,
};

const EVENT_SYNC: Template = {
  title: "Event-driven sync",
  icon: RefreshCw,
  summary: "Receive change events by webhook, and keep another system up to date.",
  needs: "Needs the base URL of the target. The sender needs an API token.",
  connections: { api: "http" },
  process: `
description: Copy each changed customer to another system.
trigger:
  type: http.listen
  method: POST
  path: /NAME
  reply: accepted
  dedup: event_id
steps:
  - id: only-updates
    type: filter
    if: type = "customer.updated"
  - id: to-account
    type: map
    to:
      id: customer.id
      name: $trim(customer.company)
      email: $lowercase(customer.email)
  - id: save-account
    type: http.request
    connection: NAME-api
    method: PUT
    path: /accounts/\${id}
    timeout: 10s
`,
  cases: `
  - name: saves a changed customer
    input:
      - event_id: e-1
        type: customer.updated
        customer: {id: 7, company: Acme Ltd, email: Sales@Example.com}
    answers:
      save-account: {status: 204}
    expect:
      effects:
        - step: save-account
          target: PUT /accounts/7
          sent: {id: 7, name: Acme Ltd, email: sales@example.com}
`,
};

const BATCH: Template = {
  title: "Batch",
  icon: Layers,
  summary: "Send a table’s rows to a service every night. Bad rows become dead letters.",
  needs: "Needs the URL of the database and the base URL of the target.",
  connections: { db: "sql", api: "http" },
  process: `
description: Send the stock levels to another system every night.
trigger:
  type: schedule
  cron: "0 2 * * *"
steps:
  - id: read-stock
    type: sql.query
    connection: NAME-db
    statement: SELECT article, quantity FROM stock
    timeout: 60s
  - id: each-row
    type: foreach
    steps:
      - id: check-row
        type: validate
        rules:
          - name: the quantity is not negative
            that: quantity >= 0
        on_error: dead_letter
      - id: to-level
        type: map
        to:
          sku: article
          available: quantity
      - id: send-level
        type: http.request
        connection: NAME-api
        method: PUT
        path: /stock/\${sku}
        timeout: 10s
`,
  cases: `
  - name: sends good rows and sets bad ones aside
    answers:
      read-stock: [[{article: A-100, quantity: 4}, {article: B-200, quantity: -1}]]
      send-level: {status: 204}
    expect:
      effects:
        - step: send-level
          sent: {sku: A-100, available: 4}
      dead_letters: [check-row]
`,
};

export const TEMPLATES = [BLANK, REQUEST_RESPONSE, EVENT_SYNC, BATCH] as const;

interface Subject {
  environment: string;
  process: string;
  owner: string;
}

/** Return a template's files. Connections are named after the process, so none is replaced. */
export function templateFiles(template: Template, { environment, process, owner }: Subject): Files {
  const prefix = process.slice(0, 58).replace(/-+$/, "");
  const header = printEntry(["process", process]);
  const body = template.process.replace(/NAME(-?)/g, (_, dash) => (dash ? `${prefix}-` : process));
  const text = `molecule: 1\n${header}${printEntry(["owner", owner])}${body.trimStart()}`;
  let files: Files = { [`processes/${process}.yaml`]: text };
  for (const [suffix, connector] of Object.entries(template.connections ?? {})) {
    const name = `${prefix}-${suffix}`;
    files = withConnection(files, environment, {
      name,
      path: `connections/${name}.yaml`,
      settings: { connector },
      address: ADDRESSES[connector],
    });
  }
  const tests = template.cases && { [`tests/${process}.yaml`]: `${header}cases:${template.cases}` };
  return { ...files, ...tests };
}
