"""Parse the fields that all steps share, such as `output`, `retry` and `on_error`."""

import re
from dataclasses import dataclass, replace
from typing import Final

from molecule.component.spec import Spec
from molecule.component.triggering import TRIGGER_PROPERTY
from molecule.component.writes import Writes
from molecule.definition.process import accepted_warnings
from molecule.definition.process.model import OnError, Output, OutputMode, RetryPolicy, WhenEmpty
from molecule.definition.syntax.findings import did_you_mean
from molecule.definition.syntax.safe_yaml import YamlNode
from molecule.definition.syntax.value_reader import ValueReader
from molecule.expression.expression import Expression
from molecule.model.effect import Effect, ErrorClass, WriteKind

OPERATION_FIELDS: Final = (
    "effect",
    "once_per",
    "once_for",
    "if_request_differs",
    "effect_key",
    "target_honours_key",
    "verify",
    "intents_per_commit",
    "write_kind",
    "record_key",
    "source_version",
)
"""The common fields that only steps with an external effect may have."""
COMMON_FIELDS: Final = frozenset(
    {
        "id",
        "type",
        "label",
        "when",
        "when_empty",
        "output",
        "retry",
        "timeout",
        "on_error",
        *OPERATION_FIELDS,
        "undo",
        accepted_warnings.FIELD,
    }
)
INTENTS_PER_COMMIT_MAX: Final = 100
WRITE_KINDS: Final = ("append", "overwrite", "clear")
_RETRY_FIELDS: Final = ("max", "first", "cap", "errors", "outage_wait")
_CODE: Final = re.compile(r"[A-Za-z][A-Za-z0-9_-]{0,63}")
_CLASSES: Final = tuple(error.value for error in ErrorClass)
_DEFAULT_RETRY_ERRORS: Final = {
    Effect.ONCE: (ErrorClass.TRANSIENT_DEFINITE.value,),
    Effect.IDEMPOTENT: (ErrorClass.TRANSIENT_DEFINITE.value, ErrorClass.TRANSIENT_UNKNOWN.value),
    Effect.PURE: (ErrorClass.TRANSIENT_DEFINITE.value, ErrorClass.TRANSIENT_UNKNOWN.value),
}


@dataclass(frozen=True, slots=True)
class CommonFieldReader:
    """Reads the common fields of one step."""

    reader: ValueReader
    node: YamlNode
    where: str

    def warn_about_ignored(self, spec: Spec, *, is_operation: bool) -> None:
        """Report `output` or `retry` on a step that ignores it."""
        has_paths = bool(spec.per.startswith("block") or spec.paths or spec.named_paths)
        ignored = {}
        if not is_operation:
            ignored["retry"] = (
                "set it on the nested steps that call external systems"
                if has_paths
                else "remove it"
            )
        if spec.catch_path:
            ignored["retry"] += ", or use `retries` to run the whole body again"
        if has_paths and not spec.members:
            has_into = "into" in spec.fields
            hint = (
                "use `into: NAME` instead"
                if has_into
                else "remove it; this step outputs whatever its nested steps output"
            )
            ignored["output"] = hint
        elif spec.per == "list":
            ignored["output"] = "remove it; this step always outputs the processed list"
        for name, hint in ignored.items():
            field_node = self.node.items.get(name)
            if field_node is not None:
                position = (field_node.line, field_node.column)
                what = f"`{name}` has no effect on this step"
                findings = self.reader.findings
                report = findings.refuse if name == "output" else findings.warn
                report(position, f"{self.where}.{name}", what, hint)

    def label(self) -> str:
        """Return the step's human-readable label, or "" if it has none."""
        field_node = self.node.items.get("label")
        return (self.reader.text(field_node, f"{self.where}.label") or "") if field_node else ""

    def output(self, default: str) -> Output:
        """Read `output`, which is `replace`, `keep`, `{into: NAME}` or `{property: NAME}`."""
        field_node, where = self.node.items.get("output"), f"{self.where}.output"
        if field_node is None:
            return Output(OutputMode(default), is_default=True)
        if field_node.kind != "map":
            value = self.reader.choice(field_node, where, ("replace", "keep"))
            return Output(OutputMode(value or default))
        self.reader.reject_unknown_fields(field_node, ("into", "property"), where)
        into = field_node.items.get("into")
        if (named := field_node.items.get("property")) is not None:
            name = self.reader.text(named, f"{where}.property") or ""
            if into is not None:
                self.reader.report(field_node, where, "has both into and property", "remove one")
            elif name == TRIGGER_PROPERTY:
                self.reader.report(named, where, f"{name} is reserved", "use another name")
            return Output(OutputMode.INTO, name, is_property=True)
        if into is None:
            self.reader.report(field_node, where, "into is missing", "write `output: {into: NAME}`")
            return Output(OutputMode(default))
        return Output(OutputMode.INTO, self.reader.text(into, f"{where}.into") or "")

    def retry(self, effect: Effect) -> RetryPolicy | None:
        """Read `retry`. By default, it covers the errors that are safe to retry for `effect`."""
        field_node, where = self.node.items.get("retry"), f"{self.where}.retry"
        if field_node is None or not self.reader.is_map(field_node, where):
            return None
        self.reader.reject_unknown_fields(field_node, _RETRY_FIELDS, where)
        items = field_node.items
        max_ = None
        if "max" not in items:
            self.reader.report(
                field_node,
                where,
                "max is missing",
                "add the maximum number of retries, such as `max: 3`",
            )
        else:
            max_ = self.reader.integer(
                items["max"],
                f"{where}.max",
                minimum=0,
                maximum=self.reader.limits.retry_attempts_max,
            )
        first = self._duration(field_node, where, "first", 1_000)
        cap = self._duration(field_node, where, "cap", 60_000)
        errors = (
            self.errors(items["errors"], f"{where}.errors")
            if "errors" in items
            else _DEFAULT_RETRY_ERRORS[effect]
        )
        unknown = ErrorClass.TRANSIENT_UNKNOWN.value
        if effect is Effect.ONCE and unknown in errors:
            self.reader.report(
                items["errors"],
                f"{where}.errors",
                f"a step with effect once cannot be retried on {unknown}, because the "
                "effect may already have happened",
                "add `verify` instead, or set `effect_key` and `target_honours_key: true`",
            )
        waits = None
        if "outage_wait" in items:
            waits = self.reader.boolean(items["outage_wait"], f"{where}.outage_wait")
        return RetryPolicy(max_ if max_ is not None else 1, first, max(cap, first), errors, waits)

    def errors(self, node: YamlNode, where: str) -> tuple[str, ...]:
        """Read a list of error classes and codes, reporting misspelled classes."""
        names: list[str] = []
        for at, item in enumerate(node.elements if node.kind == "list" else [node]):
            name = self.reader.text(item, f"{where}[{at}]")
            if name is None:
                continue
            if name not in _CLASSES and ("." in name or not _CODE.fullmatch(name)):
                hint = did_you_mean(name, _CLASSES)
                self.reader.report(
                    item,
                    f"{where}[{at}]",
                    f"{name} is not an error class or a valid error code",
                    hint,
                )
            names.append(name)
        return tuple(names)

    def on_error(self, default: OnError) -> OnError:
        """Read `on_error`, whose default depends on the enclosing blocks and the trigger."""
        field_node = self.node.items.get("on_error")
        if field_node is None:
            return default
        choices = tuple(choice.value for choice in OnError)
        value = self.reader.choice(field_node, f"{self.where}.on_error", choices)
        return OnError(value) if value else default

    def when_empty(self, *, reads: bool) -> WhenEmpty | None:
        """Read `when_empty`. `reads` is True if the step's result replaces its document."""
        field_node, where = self.node.items.get("when_empty"), f"{self.where}.when_empty"
        if field_node is None:
            return None
        value = self.reader.choice(field_node, where, tuple(choice.value for choice in WhenEmpty))
        if value == WhenEmpty.HAND_ON and not reads:
            what = "pass is only allowed on steps that read data and output what they find"
            self.reader.report(
                field_node,
                where,
                what,
                "use `when_empty: run` to run this step with an empty document",
            )
        return WhenEmpty(value) if value else None

    def timeout_ms(self) -> int | None:
        """Return the step's `timeout` in milliseconds, or None if it has none."""
        field_node = self.node.items.get("timeout")
        return self.reader.duration(field_node, f"{self.where}.timeout") if field_node else None

    def intents_per_commit(self) -> int | None:
        """Return how many `once` requests may share a commit, or None if the step does not say."""
        field_node = self.node.items.get("intents_per_commit")
        where = f"{self.where}.intents_per_commit"
        return (
            self.reader.integer(field_node, where, minimum=1, maximum=INTENTS_PER_COMMIT_MAX)
            if field_node
            else None
        )

    def writes(self, declared: Writes) -> Writes:
        """Return the operation's declaration after applying `write_kind`."""
        field_node = self.node.items.get("write_kind")
        where = f"{self.where}.write_kind"
        kind = self.reader.choice(field_node, where, WRITE_KINDS) if field_node else None
        if (key := self.node.items.get("record_key")) is not None:
            declared = Writes(
                WriteKind.OVERWRITE,
                tuple(key.items),
                consumes=declared.consumes or declared.kind is WriteKind.UNKNOWN,
            )
            if kind not in (None, WriteKind.OVERWRITE):
                self.reader.report(key, where, "must be overwrite in a step with `record_key`")
        return replace(declared, kind=WriteKind(kind)) if kind else declared

    def record_key(self, declared: Writes, *, takes_list: bool) -> Expression | None:
        """Return the expression that names the record which the step overwrites."""
        node, where = self.node.items.get("record_key"), f"{self.where}.record_key"
        if node is None:
            return None
        if takes_list or declared.is_tabular:
            what = "is only for a step that sends one statement or request for each document"
            self.reader.report(node, where, what, "remove it; `match` already names a row's key")
        if node.kind != "map" or len(node.items) != 1:
            hint = "write it like `record_key: {order: id}`, and join several fields with `&`"
            self.reader.report(node, where, "must have exactly one name with its key", hint)
            return None
        ((name, source),) = node.items.items()
        return self.reader.key(source, f"{where}.{name}", "record_key")

    def source_version(self) -> Expression | None:
        """Return the expression for the source's version of the record that the step writes."""
        node, where = self.node.items.get("source_version"), f"{self.where}.source_version"
        return self.reader.expression(node, where, "source_version") if node else None

    def effect(self, declared: Effect, *, is_operation: bool) -> Effect:
        """Return the effect class after applying `effect` and `target_honours_key`."""
        items = self.node.items
        for name in OPERATION_FIELDS:
            if name in items and not is_operation:
                self.reader.report(
                    items[name],
                    f"{self.where}.{name}",
                    f"{name} is only allowed on connector operations; this step has no "
                    "external effect",
                )
        if not is_operation:
            return declared
        effect = declared
        if "effect" in items:
            choices = tuple(choice.value for choice in Effect)
            value = self.reader.choice(items["effect"], f"{self.where}.effect", choices)
            effect = Effect(value) if value else declared
        return self._apply_honoured_key(effect)

    def implied_effect(self, *, has_fast_failover: bool) -> Effect:
        """Return the effect of a `once` operation whose target may drop duplicates.

        A process that asks for repeats would be invalid with `once`, and a stored one must open.
        """
        retry = self.node.items.get("retry")
        errors = retry.items.get("errors") if retry else None
        names = [each.text for each in (errors, *errors.elements)] if errors else []
        repeats = has_fast_failover or ErrorClass.TRANSIENT_UNKNOWN.value in names
        if "effect" in self.node.items or not repeats:
            return Effect.ONCE
        cause = "`fast_failover`" if has_fast_failover else "retrying `transient.unknown`"
        self.reader.findings.refuse_deployment(
            (self.node.line, self.node.column),
            self.where,
            f"{cause} lets this step repeat a request that has already arrived",
            "remove that setting, or set `effect: idempotent` if the target drops duplicates",
        )
        return Effect.IDEMPOTENT

    def _apply_honoured_key(self, effect: Effect) -> Effect:
        field_node = self.node.items.get("target_honours_key")
        if field_node is None:
            return effect
        where = f"{self.where}.target_honours_key"
        if not isinstance(field_node.value, bool):
            self.reader.report(field_node, where, "must be true or false")
            return effect
        if field_node.value and "effect_key" not in self.node.items:
            self.reader.report(
                field_node,
                where,
                "requires `effect_key`",
                "add an expression for the key by which the target system deduplicates requests",
            )
        return Effect.IDEMPOTENT if field_node.value and effect is Effect.ONCE else effect

    def _duration(self, node: YamlNode, where: str, name: str, default: int) -> int:
        field_node = node.items.get(name)
        if field_node is None:
            return default
        return self.reader.duration(field_node, f"{where}.{name}") or default
