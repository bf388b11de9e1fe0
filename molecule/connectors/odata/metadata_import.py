"""Translate `$metadata` into typed operations for each entity set, function and action."""

from collections.abc import Mapping
from typing import Any, Final
from urllib.parse import unquote, urlsplit

from molecule.component.imported_api import (
    PLACEHOLDER_URL,
    Api,
    ApiOperation,
    Description,
    ImportResult,
    Input,
    operation_name,
)
from molecule.connectors.odata.csdl import SAP, Element, Model, children, tag
from molecule.model.effect import Effect
from molecule.model.errors import InvalidConfig

_V2: Final = "{http://schemas.microsoft.com/ado/2007/08/dataservices/metadata}"
_HTTP_METHOD: Final = f"{_V2}HttpMethod"
_RESTRICTIONS: Final = {
    "create": ("creatable", "InsertRestrictions", "Insertable"),
    "update": ("updatable", "UpdateRestrictions", "Updatable"),
    "delete": ("deletable", "DeleteRestrictions", "Deletable"),
}
"""SAP's v2 attribute, and the v4 term and property, that can forbid each write."""


def translate(description: Description) -> ImportResult:
    """Return the operations of a metadata document. Raises `InvalidConfig`."""
    model = Model(description.content)
    containers = list(model.all("EntityContainer"))
    if not containers:
        raise InvalidConfig("the metadata has no EntityContainer, so it describes no service")
    translator = _Translator(model)
    for container in containers:
        translator.add_container(container)
    translator.add_bound_calls()
    title = containers[0].getparent().get("Namespace", "")
    api = Api(translator.operations, model.finish(), title=title)
    connection = {
        "base_url": _service_root(description.location),
        "version": f"v{model.version}",
    }
    return ImportResult(api, tuple(dict.fromkeys(model.unsupported)), connection)


class _Translator:
    """Collects the operations of a model."""

    def __init__(self, model: Model) -> None:
        self.operations: dict[str, ApiOperation] = {}
        self._model = model
        self._sets_by_type: dict[str, list[str]] = {}
        self._unbound: dict[str, list[Element]] = {}
        for call in (*model.all("Function"), *model.all("Action")):
            if call.get("IsBound") != "true":
                self._unbound.setdefault(_full_name(call), []).append(call)

    def add_container(self, container: Element) -> None:
        """Add the entity sets and the unbound calls of an entity container."""
        for element in container:
            kind, name = tag(element), element.get("Name", "")
            if kind == "EntitySet":
                self._add_entity_set(element)
            elif kind == "FunctionImport" and self._model.version == 2:
                is_read = element.get(_HTTP_METHOD) == "GET"
                if is_read or element.get(_HTTP_METHOD, "POST") == "POST":
                    self._add_call(name, element, {"name": name}, is_read=is_read)
                else:
                    self._model.report(element, "skipped: only GET and POST are supported")
            elif kind in ("FunctionImport", "ActionImport"):
                target = self._model.qualified(element.get(kind.removesuffix("Import"), ""))
                for call in self._unbound.get(target, ()):
                    self._add_call(name, call, {"name": name}, is_read=kind == "FunctionImport")
                if target not in self._unbound:
                    self._model.report(element, f"skipped: {target} is not defined")
            elif kind == "Singleton":
                self._model.report(element, "skipped: singletons are not supported")

    def add_bound_calls(self) -> None:
        """Add each bound function and action to the entity sets of its type."""
        for call in (*self._model.all("Function"), *self._model.all("Action")):
            receiver = next(children(call, "Parameter"), None)
            if call.get("IsBound") != "true" or receiver is None:
                continue
            bound_to = receiver.get("Type", "")
            type_name = self._model.qualified(bound_to.removeprefix("Collection(").rstrip(")"))
            if type_name not in self._sets_by_type:
                self._model.report(call, f"skipped: no entity set has the type {bound_to}")
            for entity_set in self._sets_by_type.get(type_name, ()):
                self._add_call(
                    f"{entity_set}.{call.get('Name')}",
                    call,
                    {"name": _full_name(call), "entity_set": entity_set},
                    is_read=tag(call) == "Function",
                    key=None if bound_to.startswith("Collection(") else self._key(type_name),
                )

    def _add_entity_set(self, element: Element) -> None:
        model, name = self._model, element.get("Name", "")
        type_name = model.qualified(element.get("EntityType", ""))
        keys = model.key_properties(type_name)
        if not keys:
            model.report(element, f"skipped: {type_name} or its key is not defined in the document")
            return
        self._sets_by_type.setdefault(type_name, []).append(name)
        entity_type = model.lineage(type_name)[-1]
        if "true" in (entity_type.get("HasStream"), entity_type.get(f"{_V2}HasStream")):
            model.report(element, "its media stream is not imported")
        entity = model.schema(type_name, element)
        key = {"key": self._key(type_name)}
        body = {"body": Input(entity, description="Properties to write. Defaults to the document.")}

        def add(verb: str, summary: str, effect: Effect, inputs: Mapping[str, Input]) -> None:
            binding: dict[str, Any] = {"operation": verb, "entity_set": name, "entity": type_name}
            output = entity if verb in ("query", "get", "create") else {}
            if verb.startswith("batch_"):
                binding |= {"operation": "batch", "action": verb.removeprefix("batch_")}
                is_create = verb == "batch_create"
                binding["key_properties"] = [] if is_create else [one.get("Name") for one in keys]
                output = {"type": "array", "items": entity} if is_create else {}
            operation = ApiOperation(summary, effect, binding, inputs, output, (name,))
            self._add(f"{name}.{verb}", operation, element)

        allowed = {verb for verb in _RESTRICTIONS if self._allows(element, verb)}
        add("query", f"Query {name}.", Effect.PURE, {})
        add("get", f"Read one entity of {name}.", Effect.PURE, key)
        if "create" in allowed:
            add("create", f"Create an entity in {name}.", Effect.ONCE, body)
        if "update" in allowed:
            add("update", f"Update an entity of {name}.", Effect.IDEMPOTENT, key | body)
        if {"create", "update"} <= allowed and not any(map(self._is_generated, keys)):
            named = {"key": self._key(type_name, as_map=True)}
            add("upsert", f"Update or create an entity of {name}.", Effect.IDEMPOTENT, named | body)
        if "delete" in allowed:
            add("delete", f"Delete an entity of {name}.", Effect.IDEMPOTENT, key)
        for verb in sorted(allowed):
            effect = Effect.ONCE if verb == "create" else Effect.IDEMPOTENT
            add(f"batch_{verb}", f"{verb.title()} a list of entities in {name}.", effect, {})

    def _add_call(
        self,
        name: str,
        call: Element,
        binding: Mapping[str, str],
        *,
        is_read: bool,
        key: Input | None = None,
    ) -> None:
        parameters = list(children(call, "Parameter"))[call.get("IsBound") == "true" :]
        inputs = {"key": key} if key else {}
        if parameters:
            required = [one.get("Name") for one in parameters if one.get("Nullable") == "false"]
            schema = {
                "type": "object",
                "properties": self._properties(parameters),
                "required": required,
                "additionalProperties": False,
            }
            inputs["parameters"] = Input(schema, bool(required), "Parameters of the call.")
        returned = next(children(call, "ReturnType"), None)
        type_name = call.get("ReturnType", "") if returned is None else returned.get("Type", "")
        verb = "function" if is_read else "action"
        operation = ApiOperation(
            f"Call the {verb} {call.get('Name')}.",
            Effect.PURE if is_read else Effect.ONCE,
            {"operation": verb, **binding},
            inputs,
            self._result(type_name, call) if type_name else {},
            (binding["entity_set"],) if "entity_set" in binding else (),
        )
        self._add(name, operation, call)

    def _result(self, type_name: str, call: Element) -> dict[str, Any]:
        """Return the schema of a call's result, including the wrapper that OData puts around it."""
        schema = self._model.schema(type_name, call)
        if self._model.version == 4:
            wrapper = "" if "$ref" in schema else "value"
        else:
            is_entity = any(tag(one) == "EntityType" for one in self._model.lineage(type_name))
            wrapper = "" if is_entity or "items" in schema else call.get("Name", "")
        return {"type": "object", "properties": {wrapper: schema}} if wrapper else schema

    def _add(self, name: str, operation: ApiOperation, element: Element) -> None:
        safe_name = operation_name(name[:200])
        if not safe_name or safe_name in self.operations:
            self._model.report(element, f"skipped: the name {name!r} is empty or already in use")
        else:
            self.operations[safe_name] = operation

    def _key(self, type_name: str, *, as_map: bool = False) -> Input:
        properties = self._properties(self._model.key_properties(type_name))
        schema: dict[str, Any] = {"properties": properties}
        if len(properties) > 1 or as_map:
            schema["type"] = "object"
        if len(properties) > 1:
            schema["required"] = list(properties)
        return Input(schema, True, f"Key of the entity: {', '.join(properties)}.")

    def _properties(self, elements: list[Element]) -> dict[str, Any]:
        return {one.get("Name", ""): self._model.property_schema(one) for one in elements}

    def _allows(self, entity_set: Element, verb: str) -> bool:
        attribute, term, flag = _RESTRICTIONS[verb]
        annotation = self._model.annotation(entity_set, term)
        path = f"{{*}}Record/{{*}}PropertyValue[@Property='{flag}'][@Bool='false']"
        is_restricted = annotation is not None and annotation.find(path) is not None
        return not is_restricted and entity_set.get(SAP + attribute) != "false"

    def _is_generated(self, key: Element) -> bool:
        is_computed = self._model.annotation(key, "Computed") is not None
        return is_computed or key.get(f"{SAP}creatable") == "false"


def _full_name(call: Element) -> str:
    return f"{call.getparent().get('Namespace')}.{call.get('Name')}"


def _service_root(location: str) -> str:
    url = urlsplit(location)
    root, _, last = url.path.rpartition("/")
    if url.scheme in ("http", "https") and unquote(last) == "$metadata":
        return f"{url.scheme}://{url.netloc.rpartition('@')[2]}{root}"
    return PLACEHOLDER_URL
