"""The settings of a process file that had another default or name up to 0.8.0, or were removed."""

import re
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import Final

from molecule.definition.syntax.safe_yaml import YamlNode, as_node
from molecule.expression.engine import BUILT_IN
from molecule.expression.source_tree import Form, Term, parse

type Value = str | int | bool

BLOCKS: Final = frozenset(
    {
        *("branch", "decision", "foreach", "guard", "join", "parallel", "repeat", "route"),
        *("transaction", "try", "validate"),
    }
)
"""The step types that contain steps. In any other, a field such as `body` holds data."""


@dataclass(frozen=True, slots=True)
class Part:
    """The trigger, a step or the options of a process file."""

    name: str
    type: str
    path: tuple[str | int, ...]
    node: YamlNode
    process: YamlNode
    connection: str = ""
    related: Sequence[YamlNode] = ()
    """The process, and those that it may call."""

    @property
    def hides_errors(self) -> bool:
        """Whether the execution may complete although this step fails."""
        return "body" in self.path or self.value("on_error") in ("continue", "drop")

    def has(self, *names: str) -> bool:
        """Return whether any of these fields is set."""
        return not self.node.items.keys().isdisjoint(names)

    def value(self, *keys: str) -> Value | None:
        """Return the scalar at these keys, or None if it is not set."""
        node: YamlNode | None = self.node
        for key in keys:
            node = node.items.get(key) if node else None
        value: Value | None = node.value if node else None
        return value


def _always(_part: Part) -> bool:
    return True


@dataclass(frozen=True, slots=True)
class Setting:
    """A field of these types, or of any type if there are none."""

    name: str
    types: tuple[str, ...]
    version_1: Value | None = None
    """The default of language version 1, if it differs from today's behavior."""
    is_strict_in_0_5: bool = False
    """Whether release 0.5.0 had today's default in language version 1."""
    applies: Callable[[Part], bool] = _always
    """Whether the default applied."""
    respelled: Mapping[str, Callable[[Part], Value | None]] = field(default_factory=dict)
    """The replacement of each removed value. None deletes the field."""
    held: tuple[Value, ...] = ()
    """The removed values whose deletion may change keys or written values, if `matters`."""
    matters: Callable[[Part], bool] = _always
    caution: str = ""
    """What now fails, although the value `warn` or `process` let it pass."""
    is_postgresql: bool = False
    """Whether only PostgreSQL treated the held values differently."""

    def default(self, *, is_of_0_5: bool) -> Value | None:
        """Return the default in language version 1, or None if it is today's."""
        return None if is_of_0_5 and self.is_strict_in_0_5 else self.version_1


def text(node: YamlNode, name: str) -> str:
    """Return the text of a map's field, or "" if it is not set."""
    return node.items[name].text if name in node.items else ""


def steps_in(node: YamlNode) -> Iterator[YamlNode]:
    """Yield the steps at any depth, and any data that looks like a step."""
    if node.items.keys() >= {"id", "type"}:
        yield node
    for child in (*node.items.values(), *node.elements):
        yield from steps_in(child)


def scalars(node: YamlNode | None) -> Iterator[str]:
    """Yield the text of each scalar at any depth."""
    if node is not None and node.kind == "scalar":
        yield node.text
    for child in (*node.items.values(), *node.elements) if node else ():
        yield from scalars(child)


def _has_no_schema(step: Part) -> bool:
    return not step.has("schema", "schemas")


def _sends_values(step: Part) -> bool:
    return step.has("table", "parameters", "arguments")


def _may_reject_records(step: Part) -> bool:
    is_whole = step.value("format") in ("bytes", "text")
    goes_on = step.value("on_error") not in ("fail", "continue")
    return _has_no_schema(step) and goes_on and not is_whole


def _date_order(step: Part) -> Value | None:
    # In a write, `warn` refused a list with evidence of another order, which `allow` would store.
    writes = step.type in ("sql.insert", "sql.upsert", "sql.execute", "sql.replace")
    return None if writes else "allow"


def _is_refilled(step: Part) -> bool:
    """Return whether a statement may empty a table that another step inserts into."""
    clears = re.search(r"\b(DELETE|TRUNCATE)\b", text(step.node, "statement"), re.IGNORECASE)
    inserts = (
        text(one, "type") == "sql.insert" or "INSERT" in text(one, "statement").upper()
        for one in steps_in(step.process)
        if one is not step.node
    )
    return clears is not None and not step.has("write_kind") and any(inserts)


def _shape(trigger: Part) -> Value | None:
    """Return the shape that `auto` chose, or None if only an analysis of the steps could tell."""
    method, steps = trigger.value("method"), list(steps_in(trigger.process))[1:]

    def may_write(step: YamlNode) -> bool:
        type_ = text(step, "type")
        is_merge = method == "cdc" and type_ == "sql.upsert" and "values" not in step.items
        return is_merge or type_ == "call" or type_.endswith(".write")

    def is_plain_write(step: YamlNode) -> bool:
        names = ("when", "when_empty", "output", "changes", "delete_when")
        has_expression = "$" in re.sub(r"\$\{\$trigger\.(table|name)\}", "", str(step.plain()))
        return (
            text(step, "type").endswith(".write")
            and step.items.keys().isdisjoint(names)
            and text(step, "mode") in ("", "replace")
            and not has_expression
        )

    if method != "full" and not any(map(may_write, steps)):
        return "events"
    return "rows" if method == "full" or all(map(is_plain_write, steps)) else None


def _may_wait_for_target(options: Part) -> bool:
    """Return whether the process may call another system while no caller waits for it."""
    trigger = options.process.items.get("trigger", options.process)
    steps = list(steps_in(options.process))
    types = {text(step, "type") for step in steps}
    is_listener = text(trigger, "type") in ("http.listen", "mcp")
    replies_early = text(trigger, "reply") in ("accepted", "empty") or "respond" in types
    has_target = "call" in types or any("connection" in step.items for step in steps)
    is_durable = options.value("durability") != "volatile"
    return has_target and is_durable and (replies_early or not is_listener)


def _may_load(options: Part) -> bool:
    """Return whether the process may read records from another system or from a file's content."""
    process = options.process
    return any(
        text(part, "type") in ("call", "xml.split") or part.items.keys() & {"connection", "format"}
        for part in (process.items.get("trigger", process), *steps_in(process))
    )


def _related_parts(part: Part) -> list[YamlNode]:
    triggers = (one.items["trigger"] for one in part.related[:1] if "trigger" in one.items)
    return [
        *(list(triggers) or [_MANUAL]),
        *(step for one in part.related for step in steps_in(one)),
    ]


def _is_binary(part: YamlNode) -> bool:
    is_declared = re.search(r"'(binary|bytea|blob)'", str(part.plain()), re.IGNORECASE)
    makes_bytes = text(part, "type").startswith(_MAKING_BYTES) or text(part, "format") == "bytes"
    return makes_bytes or is_declared is not None


def _may_give_bytes(part: YamlNode) -> bool:
    reads_state = re.search(r"\$(table|cached)\(", str(part.plain())) is not None
    is_source = reads_state or text(part, "type") in _TYPED_SOURCES
    return is_source or _is_binary(part) or _has_schema(part)


def _has_schema(part: YamlNode) -> bool:
    is_typed_format = text(part, "format") in ("parquet", "avro", "protobuf")
    return is_typed_format or bool(part.items.keys() & {"schema", "schemas", "returning"})


def _is_typed(part: YamlNode) -> bool:
    """Return whether a step or a trigger may output a decimal, a time or bytes."""
    declaration = {"map": "types", "validate": "fields"}.get(text(part, "type"))
    layout = part.items["layout"].items if "layout" in part.items else {}
    has_columns = not layout.keys().isdisjoint(("columns", "kinds", "fields", "records"))
    return _may_give_bytes(part) or declaration in part.items or has_columns


def _others(step: Part) -> list[YamlNode]:
    return [one for one in _related_parts(step) if one is not step.node]


def _has_typed_input(step: Part) -> bool:
    return any(map(_is_typed, _others(step)))


def _may_lose_types(options: Part) -> bool:
    """Return whether matching by value dropped a type that is kept today."""
    parts, source = _related_parts(options), str([one.plain() for one in options.related])
    stores = any(text(one, "type") in ("table.put", "site.send") for one in parts)
    has_variables = "$variables" in source or "$result" in source
    rebuilding = (replace(options, node=one) for one in parts if _may_rebuild_text(one))
    # A manual trigger alone is no evidence of bytes, and every process without a trigger has one.
    sources = (one for one in parts if text(one, "type") != "manual")
    return (
        has_variables
        or (stores and any(map(_may_give_bytes, sources)))
        or any(map(_output_types_matter, rebuilding))
    )


def _may_rebuild_text(step: YamlNode) -> bool:
    """Return whether a step may compute a string that is spelled like a typed input.

    Matching by value gave such a string the input's type. Other results have their own type today.
    """
    to = step.items.get("to") if text(step, "type") in ("map", "aggregate") else None
    declared = step.items["types"].items if "types" in step.items else {}
    fields = (to.items or {"": to}) if to else {}
    nodes = [node for name, node in fields.items() if name not in declared]
    nodes += filter(None, [step.items.get("path") if text(step, "type") == "split" else None])
    return any(_may_be_typed_text(parse(one)) for node in nodes for one in scalars(node))


def _may_be_typed_text(term: Term) -> bool:
    if term.form is Form.CALL and term.text in _NOT_TEXT_FUNCTIONS:
        return False
    if term.form is Form.OPERATOR and term.text == "&":
        return all(map(_fits_typed_text, term.operands))
    is_text = term.form is Form.CALL and (
        term.text[1:] not in BUILT_IN or _TEXT_FUNCTIONS.fullmatch(term.text) is not None
    )
    is_unknown = term.form is Form.OPAQUE and not term.text
    is_test = term.form is Form.OPERATOR and term.text in ("=", "!=", "<", "<=", ">", ">=", "in")
    return is_text or is_unknown or (not is_test and any(map(_may_be_typed_text, term.operands)))


def _fits_typed_text(part: Term) -> bool:
    """Return False if a part of a concatenation cannot occur in a decimal, a time or a UUID."""
    if part.form is Form.STRING:
        return re.fullmatch(r"[-+.:0-9TZ]*", part.text) is not None
    return part.text != "&" or _may_be_typed_text(part)


def _output_types_matter(step: Part) -> bool:
    """Return whether a step has typed input, and a later one may depend on its output's types."""
    later = [one for one in _others(step) if one.line >= step.node.line]
    uses = (
        "when" in one.items
        or text(one, "type") in (*_USING_TYPES, *_WAREHOUSES)
        or text(one, "format") in ("parquet", "excel")
        for one in later
    )
    is_called = text(step.process.items.get("trigger", step.node), "type") == "called"
    return _has_typed_input(step) and (is_called or any(uses))


def _may_read_mapped_bytes(step: Part) -> bool:
    others = _others(step)
    copies = any(
        text(one, "type") in ("aggregate", "called", "map", "message", "script", "split")
        or "output" in one.items
        or _has_schema(one)
        for one in others
    )
    return step.has("from") and copies and any(map(_may_give_bytes, others))


def _may_split_batches(trigger: Part) -> bool:
    """Return whether a batch's writes may have to be ordered by message."""
    steps = _others(trigger)
    writes = [one for one in steps if "connection" in one.items]
    tables = [text(one, "table") for one in writes]
    is_sql = all(text(one, "type") in ("sql.upsert", "sql.delete", "sql.insert") for one in writes)
    repeats = len(set(tables)) < len(tables) or any(text(one, "type") == "foreach" for one in steps)
    return trigger.value("per") == "batch" and is_sql and repeats


def _mentions(pattern: str) -> Callable[[Part], bool]:
    """Return a test of whether a step, or for the options its whole process, has such a text."""

    def test(part: Part) -> bool:
        node = part.process if part.type == "options" else part.node
        return re.search(pattern, str(node.plain()), re.IGNORECASE) is not None

    return test


def _of(systems: str, *operations: str) -> tuple[str, ...]:
    return tuple(f"{system}.{one}" for system in systems.split() for one in operations)


_SQL: Final = _of(
    "sql", "call", "delete", "execute", "insert", "lookup", "query", "replace", "upsert", "write"
)
_FILES: Final = "file ftp sftp smb"
_BROKERS: Final = "amqp amqp1 kafka mqtt nats redis"
_MESSAGES: Final = (*_BROKERS.split(), "queue")
_WAREHOUSES: Final = _of("delta iceberg snowflake sql", "write")
_DATA: Final = _of("data", "compress", "encode", "encrypt", "hash", "sign", "verify")
_OPTIONS: Final = ("options",)
_TYPED_SOURCES: Final = (
    *_of("sql", "query", "lookup", "call", "watch", "cdc", "replicate"),
    *_of("odata", "query", "get", "watch"),
    *_of("delta iceberg snowflake", "read", "query"),
    # These pass on the types that another process gave, which a `dispatch` does for `manual`.
    *("called", "manual", "queue", "queue.get", "site", "table.get"),
)
_MANUAL: Final = as_node({"type": "manual"})
_MAKING_BYTES: Final = (
    *_of("data", "decode", "compress", "decompress", "encrypt", "decrypt"),
    "pgp.",
)
_TEXT_FUNCTIONS: Final = re.compile(
    r"\$(string|substring\w*|split|join|trim|pad|replace|match|lowercase|uppercase|format\w*"
    r"|fromMillis|parse|base64decode|decodeUrl\w*)"
)
_NOT_TEXT_FUNCTIONS: Final = ("$number", "$length", "$count", "$exists", "$contains", "$boolean")
_USING_TYPES: Final = (
    *("map", "filter", "decision", "route", "sort", "aggregate", "running_total"),
    *("sql.transform", "call"),
)

RENAMED: Final = {
    ("answers", "in_reply_to"): ("mail.send",),
    ("at_once", "concurrency"): ("foreach", "guard"),
    ("hand_on", "pass_output"): ("foreach",),
    ("lacking", "on_unmappable"): ("data.charset",),
    ("remember", "dedup_ttl"): ("redis.publish",),
    ("under_way", "in_progress"): ("dedup",),
    ("written", "encoding"): (
        *_of("data", "decrypt", "encrypt", "hash", "sign", "verify"),
        "http.listen",
    ),
}
"""The former and the present name of each renamed field, with the types that have it."""

SETTINGS: Final = (
    # These settings stay, so the old default is written out.
    Setting(
        "rounding",
        _of("sql", "insert", "upsert"),
        "warn",
        is_strict_in_0_5=True,
        respelled={"warn": lambda _: "allow"},
    ),
    Setting("rounding", _of("sql", "replace", "write"), respelled={"warn": lambda _: "allow"}),
    Setting(
        "ambiguous_dates",
        _SQL,
        "warn",
        applies=_sends_values,
        respelled={"warn": _date_order},
        is_postgresql=True,
        caution="a date such as 03/04/2026 now fails; to let the database choose the order of day "
        "and month, set `ambiguous_dates: allow`",
    ),
    Setting(
        "on_error_scope",
        (*_of(_FILES, "read"), "object.get"),
        "file",
        is_strict_in_0_5=True,
        applies=_may_reject_records,
    ),
    Setting(
        "layout.types",
        ("combine", "object.put", *_of(_FILES, "write"), *_of(_BROKERS, "publish")),
        "values",
        is_strict_in_0_5=True,
        applies=lambda step: _has_no_schema(step) and step.value("format") in ("parquet", "excel"),
    ),
    Setting("zero_dates", _WAREHOUSES, "fail"),
    Setting("unbounded_decimals", _WAREHOUSES, "fail"),
    Setting("max_snapshots", ("iceberg.write",), 0),
    Setting("duplicate", ("dedup",), respelled={"tell": lambda _: "report"}),
    Setting("per", _MESSAGES, "message"),
    Setting(
        "if_duplicate",
        _of(f"{_FILES} object", "watch"),
        "warn",
        is_strict_in_0_5=True,
        respelled={"warn": lambda _: "skip"},
    ),
    Setting(
        "generated_columns",
        ("sql.replicate",),
        "skip",
        applies=lambda trigger: trigger.value("method") == "cdc",
    ),
    Setting("outage_wait", _OPTIONS, "0s", applies=_may_wait_for_target),
    # Without these, a process gives the same result or fails with an error.
    Setting(
        "missing_fields",
        _OPTIONS,
        "warn",
        applies=_may_load,
        respelled={"warn": lambda _: None},
        caution="a load now fails if its source lacks a field that a step reads; list an optional "
        "one in `options.optional_fields`",
    ),
    Setting(
        "if_error_detected",
        (),
        "warn",
        is_strict_in_0_5=True,
        applies=lambda step: (
            step.type.startswith("http.")
            and not step.has("detect_errors", "error_if", "retry_if")
            and _mentions(r"graphql|jsonrpc|'query': '")(step)
        ),
        caution="a GraphQL or JSON-RPC error now fails the step; if later steps handle it, set "
        "`detect_errors: false`",
    ),
    Setting(
        "if_limited",
        ("sql.query",),
        "warn",
        is_strict_in_0_5=True,
        applies=lambda step: step.has("cursor") and _mentions(r"\b(LIMIT|TOP|FETCH)\b")(step),
        caution="a statement with a `cursor` now fails if it has a clause such as `LIMIT`",
    ),
    Setting(
        "if_subject_encrypted",
        ("kafka.publish",),
        "warn",
        applies=lambda step: step.has("schema", "key_schema"),
        caution="the step now fails if its subject requires encryption",
    ),
    Setting(
        "if_unreadable",
        _WAREHOUSES,
        "warn",
        applies=lambda step: step.value("mode") == "replace",
        caution="a watched file with unreadable rows now fails instead of replacing the table",
    ),
    Setting(
        "invalid_characters",
        ("edi.send",),
        "warn",
        is_strict_in_0_5=True,
        applies=_has_no_schema,
        caution="a character outside the partner's set now fails; if the partner accepts it, set "
        "`characters: any` on the connection",
    ),
    Setting(
        "leftover_files",
        ("singer.write",),
        "warn",
        is_strict_in_0_5=True,
        caution="the step now fails if the target leaves a file that is not in `scratch_files`",
    ),
    Setting(
        "table_rules", _of("sql", "delete", "insert", "upsert"), respelled={"check": lambda _: None}
    ),
    Setting(
        "return_status",
        ("sql.call",),
        respelled={"warn": lambda _: None},
        caution="a return status other than 0 now fails; if it is a count or an ID, set "
        "`return_status: output`",
    ),
    Setting("protect", ("dedup", "diff")),
    Setting("if_grown", _of(f"{_FILES} object", "watch")),
    Setting("row_lists", _of("sql", "insert", "upsert")),
    Setting("outdated_writes", _OPTIONS),
    Setting(
        "pool_scope",
        _OPTIONS,
        "process",
        applies=_mentions(r"\bTEMP(ORARY)?\b|'statement': .\s*SET\b|set_config"),
        caution="a temporary table or session setting no longer outlasts a wait or an execution",
    ),
    # Without these, a process may write other values.
    Setting("keep_order", ("sort",), held=(False,)),
    Setting("keep_types", _OPTIONS, "by_value", held=("by_value",), matters=_may_lose_types),
    Setting(
        "keep_types", ("script",), "by_value", held=("by_value",), matters=_output_types_matter
    ),
    Setting("types", ("sql.transform",), "values", held=("values",), matters=_has_typed_input),
    Setting(
        "mapped_binary",
        (*_DATA, *_of("pgp", "encrypt", "sign", "verify")),
        "warn",
        is_strict_in_0_5=True,
        held=("warn", "base64"),
        matters=_may_read_mapped_bytes,
    ),
    Setting("xml_declaration", ("data.hash", "data.sign", "pgp.sign"), held=("keep",)),
    Setting("layout.text_formulas", (), held=("keep",)),
    Setting("repeated_keys", _MESSAGES, "split", held=("split",), matters=_may_split_batches),
    Setting(
        "time_offsets",
        _SQL,
        "warn",
        is_strict_in_0_5=True,
        held=("warn", "drop"),
        matters=_sends_values,
        is_postgresql=True,
    ),
    Setting("detect_refresh", ("sql.execute",), version_1=True, held=(True,), matters=_is_refilled),
    Setting(
        "whole_numbers",
        ("singer.write",),
        "warn",
        is_strict_in_0_5=True,
        held=("warn", "integer"),
        matters=_has_no_schema,
    ),
    Setting(
        "version_from",
        ("edi.send",),
        "partner",
        is_strict_in_0_5=True,
        applies=_has_no_schema,
        held=("partner",),
        matters=lambda step: not step.has("version"),
    ),
    Setting(
        "shape",
        ("sql.replicate",),
        "auto",
        applies=lambda trigger: trigger.value("method") != "full",
        respelled={"auto": _shape},
        held=("auto",),
        matters=lambda trigger: _shape(trigger) is None,
    ),
)
