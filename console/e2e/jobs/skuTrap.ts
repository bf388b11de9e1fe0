/** A process that writes orders as XML, and an edit that makes two of eight too long for its XSD. */

import { mkdirSync } from "node:fs";

const PROCESS = `molecule: 2
process: order-xml
owner: shop@example.com
options: {track: {order: id}}
steps:
  - id: order
    type: map
    to:
      Number: id
      Sku: sku
  - id: write
    type: file.write
    connection: order-folder
    path: \${Number}.xml
    format: xml
    schema: order
`;

const XSD = `<xs:schema xmlns:xs="http://www.w3.org/2001/XMLSchema">
  <xs:element name="Order"><xs:complexType><xs:sequence>
    <xs:element name="Number" type="xs:string"/>
    <xs:element name="Sku"><xs:simpleType>
      <xs:restriction base="xs:string"><xs:maxLength value="12"/></xs:restriction>
    </xs:simpleType></xs:element>
  </xs:sequence></xs:complexType></xs:element>
</xs:schema>
`;

const SKUS = ["TEA", "MUG", "TEAPOT-LARGE", "CUP", "TRAY", "KETTLE-1500", "SPOON", "JAR"];

type Post = (path: string, body: object) => Promise<unknown>;

/** Deploy the process, and run its eight orders. */
export async function runOrders(post: Post, environment: string, root: string) {
  mkdirSync(root, { recursive: true });
  const files = {
    "connections/order-folder.yaml": "connection: order-folder\nconnector: file\n",
    [`environments/${environment}.yaml`]: JSON.stringify({
      environment,
      connections: { "order-folder": { root } },
    }),
    "processes/order-xml.yaml": PROCESS,
    "schemas/order.yaml": "schema: order\nxsd: order.xsd\nelement: Order\n",
    "schemas/order.xsd": XSD,
  };
  await post(`/apply?environment=${environment}&process=order-xml`, { files });
  for (const [index, sku] of SKUS.entries()) {
    const input = { id: `SO-${1001 + index}`, sku };
    await post("/executions?wait=30s", { process: "order-xml", environment, input });
  }
}

function withPrefix(prefix: string) {
  const text = prefix ? PROCESS.replace("Sku: sku", `Sku: '"${prefix}" & sku'`) : PROCESS;
  return { "processes/order-xml.yaml": text };
}

export const prefixedDraft = (environment: string, prefix = "EU-", deployedPrefix = "") => ({
  environment,
  process: "order-xml",
  files: withPrefix(prefix),
  base_files: withPrefix(deployedPrefix),
});
