# Written by `molecule connector import`. A re-import keeps only `source` and `overrides`.
# To change an effect class, add:  overrides: {OPERATION: {effect: idempotent}}
protocol: odata
title: Shop
source:
  location: erp.xml
operations:
  Rows.query:
    summary: Query Rows.
    tags: [Rows]
    effect: pure
    binding: {operation: query, entity_set: Rows, entity: Shop.Row}
    output: {$ref: "#/schemas/Shop.Row"}
  Rows.get:
    summary: Read one entity of Rows.
    tags: [Rows]
    effect: pure
    binding: {operation: get, entity_set: Rows, entity: Shop.Row}
    inputs:
      key:
        description: "Key of the entity: Id."
        required: true
        schema: {properties: {Id: {type: integer, x-edm: Int32}}}
    output: {$ref: "#/schemas/Shop.Row"}
  Rows.create:
    summary: Create an entity in Rows.
    tags: [Rows]
    effect: once
    binding: {operation: create, entity_set: Rows, entity: Shop.Row}
    inputs:
      body:
        description: Properties to write. Defaults to the document.
        schema: {$ref: "#/schemas/Shop.Row"}
    output: {$ref: "#/schemas/Shop.Row"}
  Rows.update:
    summary: Update an entity of Rows.
    tags: [Rows]
    effect: idempotent
    binding: {operation: update, entity_set: Rows, entity: Shop.Row}
    inputs:
      key:
        description: "Key of the entity: Id."
        required: true
        schema: {properties: {Id: {type: integer, x-edm: Int32}}}
      body:
        description: Properties to write. Defaults to the document.
        schema: {$ref: "#/schemas/Shop.Row"}
  Rows.upsert:
    summary: Update or create an entity of Rows.
    tags: [Rows]
    effect: idempotent
    binding: {operation: upsert, entity_set: Rows, entity: Shop.Row}
    inputs:
      key:
        description: "Key of the entity: Id."
        required: true
        schema: {properties: {Id: {type: integer, x-edm: Int32}}, type: object}
      body:
        description: Properties to write. Defaults to the document.
        schema: {$ref: "#/schemas/Shop.Row"}
  Rows.delete:
    summary: Delete an entity of Rows.
    tags: [Rows]
    effect: idempotent
    binding: {operation: delete, entity_set: Rows, entity: Shop.Row}
    inputs:
      key:
        description: "Key of the entity: Id."
        required: true
        schema: {properties: {Id: {type: integer, x-edm: Int32}}}
  Rows.batch_create:
    summary: Create a list of entities in Rows.
    tags: [Rows]
    effect: once
    binding:
      operation: batch
      entity_set: Rows
      entity: Shop.Row
      action: create
      key_properties: []
    output: {type: array, items: {$ref: "#/schemas/Shop.Row"}}
  Rows.batch_delete:
    summary: Delete a list of entities in Rows.
    tags: [Rows]
    effect: idempotent
    binding:
      operation: batch
      entity_set: Rows
      entity: Shop.Row
      action: delete
      key_properties: [Id]
  Rows.batch_update:
    summary: Update a list of entities in Rows.
    tags: [Rows]
    effect: idempotent
    binding:
      operation: batch
      entity_set: Rows
      entity: Shop.Row
      action: update
      key_properties: [Id]
schemas:
  Shop.Row:
    type: object
    properties: {Id: {type: integer, x-edm: Int32}, _etag: {type: string}}
    patternProperties: {"@": {}}
    additionalProperties: false
