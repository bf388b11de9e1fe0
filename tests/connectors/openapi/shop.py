"""An OpenAPI description of a shop, and helpers that build steps from it."""

from molecule.component.imported_api import Description
from molecule.config import Limits
from molecule.definition import package
from molecule.definition.imported import file_writer, importing
from molecule.sdk.testing.builders import installed_components

SHOP = """\
openapi: 3.0.3
info: {title: Shop, version: "1"}
servers: [{url: "https://{region}.example.com/v1", variables: {region: {default: eu}}}]
security: [{key: []}]
paths:
  /orders:
    get:
      operationId: listOrders
      tags: [orders]
      parameters:
        - {name: status, in: query, schema: {type: array, items: {enum: [open, paid]}}}
        - {name: ids, in: query, explode: false, schema: {type: array, items: {type: integer}}}
        - {name: filter, in: query, style: deepObject, explode: true, schema: {type: object}}
        - {name: limit, in: query, schema: {type: integer, maximum: 100}}
        - {name: X-Shop, in: header, schema: {type: string}}
      responses:
        200:
          description: The orders.
          content:
            application/json:
              schema: {type: array, items: {$ref: "#/components/schemas/Order"}}
    post:
      operationId: createOrder
      tags: [orders]
      parameters: [{name: X-Idempotency-Key, in: header, required: true, schema: {type: string}}]
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: "#/components/schemas/Order"}}}
      responses: {201: {$ref: "#/components/responses/Order"}}
  /orders/{id}:
    parameters: &id [{name: id, in: path, required: true, schema: {type: string}}]
    get: {operationId: getOrder, responses: {200: {$ref: "#/components/responses/Order"}}}
    delete: {responses: {204: {description: Deleted.}}}
  /orders/{id}/cancel:
    parameters: *id
    post: {operationId: cancelOrder, responses: {204: {description: Cancelled.}}}
  /refunds:
    post:
      operationId: refund
      requestBody:
        required: true
        content:
          application/x-www-form-urlencoded:
            schema: {type: object, required: [cents], properties: {cents: {type: integer}}}
      responses: {204: {description: Refunded.}}
components:
  securitySchemes: {key: {type: apiKey, in: header, name: X-Key}}
  responses:
    Order:
      description: An order.
      content: {application/json: {schema: {$ref: "#/components/schemas/Order"}}}
  schemas:
    Order:
      type: object
      required: [number, sku]
      properties:
        number: {type: integer, readOnly: true, example: 7}
        sku: {type: string, example: A-1}
        note: {type: string, nullable: true}
        parent: {$ref: "#/components/schemas/Order"}
"""


def imported(text=SHOP, **options):
    description = Description(text.encode() if isinstance(text, str) else text)
    return importing.import_api(description, "shop", installed_components(), **options)


def process(step, name="p"):
    return f"molecule: 2\nprocess: {name}\nsteps:\n  - {{id: it, connection: shop, {step}}}\n"


def repository(step, file=None):
    files = {
        "connectors/shop.yaml": file_writer.write(file or imported().file),
        "connections/shop.yaml": "connection: shop\nconnector: http\n",
        "environments/dev.yaml": "environment: dev\nconnections: {shop: {base_url: 'https://x.test'}}",
        "processes/p.yaml": process(step),
    }
    return {path: text.encode() for path, text in files.items()}


def build(step, file=None):
    return package.build(repository(step, file), "dev", installed_components(), Limits())


def make_step(step, file=None):
    """Return a step as a worker would open it, from a version's package."""
    built = build(step, file)
    assert not built.findings
    version, settings = built.versions[0].package, built.environment_settings
    return package.open_package(version, settings, installed_components()).definition.steps[0]
