"""Derive from the specs one configuration per computed field, in which it yields a marker."""

import json
import re
import textwrap
from dataclasses import dataclass

import yaml

from molecule.component.registry import Component, built_in_components
from molecule.component.spec import FieldKind

_SHAPES = {
    FieldKind.EXPRESSION: "@",
    FieldKind.KEYS: "@",
    FieldKind.TEMPLATE: "${@}",
    FieldKind.MAPPING: {"marked": "@"},
    FieldKind.RULES: [{"name": "marked", "that": "@"}],
}
"""A value for each kind of computed field. `@` stands for the marker's expression."""
_MAP_TEMPLATES = {"headers", "query", "where", "options", "parameters"}
_ADJUSTMENTS = {
    "amqp1.publish.address": {"queue": None},
    "amqp1.publish.topic": {"queue": None},
    "as2.send.use_connection": {"more_connections": "*"},
    "call.by": {"process": None, "processes": ["price"]},
    "edi.send.content": {"content": {"message": {"e1": "${@}"}, "segments": []}},
    "edi.send.use_connection": {"more_connections": "*"},
    "fhir.create.resource": {"resource": {"resourceType": "Patient", "gender": "${@}"}},
    "fhir.transaction.entries": {
        "entries": [{"action": "read", "resource_type": "Patient", "id": "${@}"}]
    },
    "fhir.update.resource": {"resource": {"resourceType": "Patient", "id": "${@}"}},
    "fhir.update.resource_id": {"where": None},
    "fhir.update.where": {"resource_id": None},
    "http.download.path": {"path": "/read/${@}"},
    "http.download.sha256": {"path": "/read/file"},
    "http.download.to": {"path": "/read/file"},
    "http.download.url": {"path": None, "query": None},
    "http.paginate.body": {"method": "POST"},
    "http.paginate.error_reason": {"path": "/read/page", "error_if": "true"},
    "http.paginate.items": {"path": "/read/page"},
    "http.paginate.more": {"path": "/read/page", "items": "[name]"},
    "http.paginate.next": {"path": "/read/page", "items": "[name]"},
    "http.paginate.path": {"path": "/read/${@}"},
    "http.request.error_reason": {"error_if": "true"},
    "http.request.item_error_if": {"item_results": "results"},
    "http.request.item_errors": {"result_index": "index"},
    "http.request.item_key": {"item_errors": "errors"},
    "http.request.item_retry_if": {"item_results": "results", "item_error_if": "failed"},
    "http.request.item_results": {"item_error_if": "failed"},
    "http.request.result_index": {"item_errors": "errors"},
    "http.request.result_key": {"item_errors": "errors", "item_key": "id"},
    "http.request.path": {"path": "/told/${@}"},
    "hubspot.associate.values": {"values": {"from": "@", "to": "@"}},
    "hubspot.search.filters": {"filters": [{"propertyName": "${@}", "operator": "HAS_PROPERTY"}]},
    "hubspot.upsert.values": {"values": {"customer_no": "@"}},
    "kafka.publish.subject": {"registry": "latest"},
    "mail.send.attachments": {"attachments": [{"from": "customer", "name": "${@}"}]},
    "map.group_by": {"nest": True, "merge": None, "to": {"marked[]": {"n": "1"}}},
    "mllp.send.message": {"message": {"MSH": {"f9": {"c1": "ADT"}, "f10": "${@}"}}},
    "odata.action.key": {"entity_set": "Items"},
    "odata.function.key": {"entity_set": "Items"},
    "odata.query.key": {"navigation": "Lines"},
    "odata.upsert.key": {"key": {"No": "${@}"}},
    "redis.publish.channel": {"stream": None, "headers": None},
    "route.if": {"if": None, "paths": {"a": {"if": "@", "steps": [{"id": "a", "type": "stop"}]}}},
    "salesforce.delete.values": {"values": {"Id": "@"}},
    "salesforce.update.values": {"values": {"Id": "@"}},
    "salesforce.upsert.values": {"values": {"Number__c": "@"}},
    "sql.call.arguments": {"arguments": "[@]", "parameters": None},
    "sql.delete.values": {"values": {"flight": "@"}},
    "sql.lookup.each": {"parameters": {"tail": "$"}},
    "sql.lookup.key": {"each": "$"},
    "sql.replace.children": {"children": '{"item": @}', "if_empty": None},
    "sql.upsert.values": {"values": {"flight": "@"}},
    "table.delete.equals": {"if": "equals"},
    "table.put.equals": {"if": "equals"},
    "table.put.was": {"if": "unchanged"},
    "wait.for_ms": {"until": None},
}
"""Further changes that an example needs in order to use the field. None removes a field."""


@dataclass(frozen=True)
class MarkedField:
    """A field of a component whose value is computed at run time."""

    component: Component
    field: str
    kind: FieldKind

    @property
    def name(self) -> str:
        return f"{self.component.type}.{self.field}"

    @property
    def documents(self) -> list:
        return list(self.component.spec.example.given) or [{}]

    def config(self) -> dict:
        """Return the spec's example, changed so that this field computes its marker."""
        config = yaml.safe_load(textwrap.dedent(self.component.spec.example.config))
        shape = _SHAPES[self.kind]
        if self.kind is FieldKind.MAPPING and self.field in config:
            shape = dict.fromkeys(config[self.field], "@")
        elif self.kind is FieldKind.TEMPLATE and self.field in _MAP_TEMPLATES:
            shape = {"marked": shape}
        changes = json.dumps({self.field: shape} | _ADJUSTMENTS.get(self.name, {}))
        # The marker has two parts, so that neither the process file nor the input contains it.
        config |= json.loads(changes.replace("@", f"'zq7' & 'field.{self.name}.end'"))
        return {name: value for name, value in config.items() if value is not None}

    @property
    def runs_at_a_site(self) -> bool:
        """Whether this is a step that needs at most a folder or an HTTP server."""
        component = self.component
        return component.kind != "trigger" and (
            not component.spec.connection or component.connector in {"http", "file"}
        )


MARKED_FIELDS = [
    MarkedField(component, name, field.kind)
    for component in built_in_components().components()
    if component.kind != "connector"  # Its settings compute nothing from a document.
    for fields in (component.spec.fields, getattr(component.spec, "path_fields", {}))
    for name, field in fields.items()
    if field.kind in _SHAPES
]


def fields_in(content: bytes) -> set[str]:
    """Return the names of the fields whose markers are in `content`."""
    return {name.decode() for name in re.findall(rb"zq7field\.([\w.-]+?)\.end", content)}
