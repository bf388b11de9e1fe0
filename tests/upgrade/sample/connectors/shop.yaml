# Written by `molecule connector import`. A re-import keeps only `source` and `overrides`.
# To change an effect class, add:  overrides: {OPERATION: {effect: idempotent}}
protocol: openapi
title: Shop 1
source:
  location: shop.yaml
operations:
  listOrders:
    summary: GET /orders
    effect: pure
    binding: {method: GET, path: /orders, accept: application/json}
    inputs: {status: {binding: {in: query}, schema: {type: array, items: {type: string}}}}
    output: {type: array, items: {$ref: "#/schemas/Order"}}
  createOrder:
    summary: POST /orders
    effect: once
    binding: {method: POST, path: /orders, content_type: application/json}
    inputs:
      body:
        description: Request body. Defaults to the document.
        schema: {$ref: "#/schemas/Order"}
schemas:
  Order: {type: object, required: [sku], properties: {sku: {type: string}}}
