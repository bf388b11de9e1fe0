"""Expand `record: NAME.TYPE` in a sync side, and `webhook: NAME.EVENT` in a listener.

The profile's settings take the position of the reference, and the process's own settings win.
"""

import re
from collections.abc import Mapping
from dataclasses import dataclass, replace
from typing import Any, Final

from molecule.component.conversions.filter_values import ListStyles, is_empty
from molecule.component.imported_api import Profile
from molecule.definition.imported import profile_sections, profile_settings
from molecule.definition.imported.record_operations import has_action
from molecule.definition.syntax.findings import did_you_mean
from molecule.definition.syntax.safe_yaml import YamlNode
from molecule.definition.syntax.type_suggestions import suggest_application
from molecule.definition.syntax.value_reader import ValueReader
from molecule.model.errors import InvalidConfig
from molecule.model.sync.links import WriteKind

_WRITES: Final = (WriteKind.CREATE, WriteKind.UPDATE, WriteKind.DELETE)
_ONLY_FOR_STEPS: Final = ("select", "expand", "order_by", "filters", "list_styles")
_PARAMETER: Final = re.compile(r"\$\{\s*params\.(\w+)\s*\}")
_ONLY_FOR_RECORDS: Final = (
    "changes",
    "find",
    "changed",
    "overlap",
    "settle",
    "empty",
    "untracked",
    "read_lag",
)


@dataclass(frozen=True, slots=True)
class ExpandedSide:
    """A side with the settings of its record type, and what else the profile says about it."""

    node: YamlNode
    reference: str
    fields: Mapping[str, Mapping[str, Any]]
    lacks: frozenset[WriteKind]
    """The writes that the application does not offer."""
    quotes_decimals: bool

    def lines(self, side: YamlNode) -> YamlNode:
        """Return a side of children, with the `record` of the field that it names, if any."""
        written = side.plain()
        settings = written if isinstance(written, dict) else {"field": written}
        record = self.fields.get(str(settings.pop("field", "")), {}).get("record")
        if record is None:
            return side
        profile = self.reference.partition(".")[0]
        return _node({**settings, "record": f"{profile}.{record}"}, side, side)


@dataclass(frozen=True, slots=True)
class ProfileReferences:
    """Resolves the references of one process, and notes the profiles that it needs in `used`."""

    reader: ValueReader
    profiles: Mapping[str, Profile]
    used: set[str]

    def webhook(self, trigger: YamlNode, where: str) -> YamlNode | None:
        """Return a listener with the settings of its `webhook`, or None after an error."""
        if (found := self._look_up(trigger, "webhook", where)) is None:
            return None
        settings = {name: one for name, one in found[1].items() if name not in ("summary", "title")}
        if "dedup" in trigger.items:
            settings.pop("dedup_by", None)  # Another key may be shared by different events.
        return _node(settings | trigger.plain(), trigger, trigger.items["webhook"])

    def side(
        self, side: YamlNode, connector: str | None, where: str, *, is_child: bool
    ) -> ExpandedSide | None:
        """Return a side with the settings of its `record`, or None after an error."""
        if (found := self._look_up(side, "record", where)) is None:
            return None
        (profile, record), reference = found, side.items["record"]
        is_odata, own = profile.protocol == "odata", side.plain()
        del own["record"]
        try:
            _check_fit(reference.text, record, connector, is_odata=is_odata)
            params = _params(record, own.pop("params", None))
            shared = {name: record[name] for name in ("empty", *_WRITES) if name in record}
            if "describe" in record:  # The description has the spelling of each field.
                shared.pop("empty", None)
            settings = profile_settings.of_record(record) | shared
            if is_child:
                settings = profile_sections.with_defaults(settings, record.get("as_children") or {})
            settings = profile_sections.with_defaults(settings, own)
            settings = profile_settings.with_literal_params(settings, params)
            settings = _with_spelled_filters(settings, own, params)
        except InvalidConfig as error:
            self.reader.report(reference, f"{where}.record", error.message)
            return None
        lacks = {kind for kind in _WRITES if not has_action(settings, kind, is_odata=is_odata)}
        for kind in _WRITES:
            is_switch = kind is WriteKind.CREATE and kind in own and not is_child
            if isinstance(settings.get(kind), bool) and not is_switch:
                del settings[kind]
        if params and not is_odata:
            settings["params"] = params
        styles = settings.get("list_styles") or {}
        for name in (*_ONLY_FOR_STEPS, *(_ONLY_FOR_RECORDS if is_child else ())):
            if name not in own:
                settings.pop(name, None)
        queries = [_query_of(own, request) for request in ("list", "changes", "find")]
        if not (is_child or is_odata) and "${" in repr((params, queries)):
            settings["list_styles"] = {"*": "none", **styles}
        if is_child and not is_odata:
            settings = _without_item(settings, lacks)
        fields = profile_sections.declared_fields(record)
        node = _node(settings, side, reference)
        quotes_decimals = record.get("decimals") == "string"
        return ExpandedSide(node, reference.text, fields, frozenset(lacks), quotes_decimals)

    def _look_up(
        self, node: YamlNode, key: str, where: str
    ) -> tuple[Profile, Mapping[str, Any]] | None:
        reference, where = node.items[key], f"{where}.{key}"
        if (text := self.reader.text(reference, where)) is None:
            return None
        name, _, entry = text.partition(".")
        entries = {
            owner: one.records if key == "record" else one.webhooks
            for owner, one in self.profiles.items()
        }
        if entry not in entries.get(name, {}):
            known = [f"{owner}.{one}" for owner in entries for one in entries[owner]]
            hint = "" if name in entries else suggest_application(name)
            hint = hint or did_you_mean(text, known) or f"declare it in connectors/{name}.yaml"
            self.reader.report(reference, where, f"no profile has the {key} {text}", hint)
            return None
        self.used.add(name)
        return self.profiles[name], entries[name][entry]


def _check_fit(
    name: str, record: Mapping[str, Any], connector: str | None, *, is_odata: bool
) -> None:
    needed = "odata" if is_odata else "http"
    if connector not in (None, needed):
        raise InvalidConfig(f"{name} needs a connection of the {needed} connector, not {connector}")
    if any(record.get(switch) is False for switch in ("sync", "list", "get")):
        raise InvalidConfig(f"{name} cannot be a side of a sync; use its steps instead")


def _params(record: Mapping[str, Any], given: Any) -> dict[str, Any]:
    """Return the value of each of a record type's parameters. Raises `InvalidConfig`."""
    declared, given = profile_sections.params_of(record), {} if given is None else given
    if not isinstance(given, dict):
        raise InvalidConfig("params: must be a map of names to values")
    for name in given.keys() - declared.keys():
        hint = did_you_mean(name, declared) or "the record type has none"
        raise InvalidConfig(f"params: unknown parameter {name}; {hint}")
    params = {name: given.get(name, one.get("default")) for name, one in declared.items()}
    for name, one in declared.items():
        is_used = re.search(rf"params\.{name}\b", repr(profile_settings.of_record(record)))
        if one["required"] and is_used and is_empty(params[name]):
            meaning = f": {one['description']}" if "description" in one else ""
            raise InvalidConfig(f"params.{name} is missing{meaning}")
    return params


def _with_spelled_filters(
    settings: dict[str, Any], own: Mapping[str, Any], params: Mapping[str, Any]
) -> dict[str, Any]:
    """Apply the rules of a step's `query` to a side's filters. Raises `InvalidConfig`."""
    declared = settings.get("list_styles")
    styles, result = ListStyles(declared if isinstance(declared, dict) else {}), dict(settings)
    for request in ("list", "changes", "find"):
        written = _query_of(own, request)
        query: dict[str, Any] = {}
        try:
            for name, value in written.items():
                # A null removes an entry of the profile's own query.
                if value is not None and is_empty(value):
                    raise InvalidConfig(
                        f"query.{name}: is empty, so the application could return all "
                        "records; give it a value, or remove it"
                    )
            for name, value in _query_of(settings, request).items():
                parameter = _PARAMETER.fullmatch(value) if isinstance(value, str) else None
                items = params.get(parameter[1]) if parameter else written.get(name)
                if isinstance(items, list) and items:
                    query |= styles.spelled(name, items)
                else:
                    query[name] = value
        except InvalidConfig as error:
            raise InvalidConfig(f"{request}.{error.message}") from None
        if query:
            result[request] = {**settings[request], "query": query}
    return result


def _query_of(settings: Mapping[str, Any], request: str) -> dict[str, Any]:
    query = one.get("query") if isinstance(one := settings.get(request), dict) else None
    return query if isinstance(query, dict) else {}


def _without_item(settings: dict[str, Any], lacks: set[WriteKind]) -> dict[str, Any]:
    """Give each request of a line its own path, because `item` would imply all of them."""
    item = settings.pop("item", None)
    for name in ("get", WriteKind.UPDATE, WriteKind.DELETE):
        request = settings.get(name) or {}
        if name in lacks:
            settings.pop(name, None)
        elif item is not None and isinstance(request, dict):
            settings[str(name)] = {"path": item, **request}
    return settings


def _node(value: Any, written: YamlNode | None, at: YamlNode) -> YamlNode:
    """Return the node of a merged value, in which the parts that were `written` keep theirs."""
    if written is not None and written.plain() == value:
        return written
    if isinstance(value, dict):
        own = written if written is not None and written.kind == "map" else YamlNode("map", 0, 0)
        items = {str(key): _node(one, own.items.get(key), at) for key, one in value.items()}
        keys = {key: own.keys.get(key, (at.line, at.column)) for key in items}
        holder = own if own.line else YamlNode("map", at.line, at.column)
        return replace(holder, items=items, keys=keys)
    if isinstance(value, list):
        return YamlNode("list", at.line, at.column, elements=[_node(x, None, at) for x in value])
    text = str(value).lower() if isinstance(value, bool) else "" if value is None else str(value)
    return YamlNode("scalar", at.line, at.column, value, text)
