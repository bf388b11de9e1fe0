"""Parse and validate the `options` of a process, filling in defaults."""

import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from typing import Final

from molecule.component.spec import Field
from molecule.definition.process import deadline_option
from molecule.definition.process.model import MaxFailed, Options, StepNode, TriggerNode
from molecule.definition.syntax import removed_settings
from molecule.definition.syntax.safe_yaml import YamlNode
from molecule.definition.syntax.value_reader import ValueReader
from molecule.expression.expression import Expression, Expressions
from molecule.model.alerting.deadline import Deadline

_FAILOVER: Final = ("resume", "restart", "hold", "fail")
_SITE_PATTERN: Final = re.compile(r"[a-z0-9*?-]{1,63}")
_DURABILITY: Final = ("durable", "volatile")
_ISOLATION: Final = ("shared", "process")
_MISSING_FIELDS: Final = ("fail", "allow")
OPTION_NAMES: Final = (
    "failover",
    "hold_for",
    "fast_failover",
    "isolation",
    "concurrency",
    "overlap",
    "priority",
    "share",
    "placement",
    "timeout",
    "expires",
    "outage_wait",
    "runs_at",
    "dedup_window",
    "retain",
    "deadline",
    "crash_budget",
    "on_dead_letter",
    "max_failed",
    "missing_fields",
    "optional_fields",
    "track",
    "durability",
)
_SPILL: Final = "spill"
"""An option of other tools that Molecule will not support: lists between steps stay in memory."""
_OVERLAP: Final = ("allow", "queue", "skip", "replace")
_ON_PARK: Final = ("block", "pass")
_ON_DEAD_LETTER: Final = ("continue", "hold_key")
_SPREAD: Final = ("node", "zone")
_OUTAGE_WAIT_MS: Final = 24 * 3_600_000
_PRIORITY_MAX: Final = 9
_SHARE_MAX: Final = 100
_CRASH_BUDGET_MAX: Final = 100
_CONCURRENCY_MAX: Final = 10_000
_PERCENT: Final = re.compile(r"([0-9]{1,3}(?:\.[0-9]+)?)%")
_PERCENT_MAX: Final = 100


def read_options(node: YamlNode | None, reader: ValueReader) -> Options:
    """Parse and return the options of a process.

    An invalid option is reported and replaced by its default. That is safe, because a process with
    errors is never built.
    """
    if node is None or not reader.is_map(node, "options"):
        return Options()
    reader.reject_unknown_fields(node, (*OPTION_NAMES, _SPILL), "options")
    if _SPILL in node.keys:
        what = "spilling to disk is not supported; lists between steps are kept in memory"
        hint = "remove it; stream large files with `large: true`, split and foreach"
        reader.findings.add(node.keys[_SPILL], f"options.{_SPILL}", what, hint)
    choices = {"missing_fields": Field.choice("", _MISSING_FIELDS, required=False)}
    node = removed_settings.without_removed_values(node, choices, "options", reader.findings)
    return _OptionsParser(reader, node.items).options()


def with_default_outage_wait(
    options: Options, node: YamlNode | None, trigger: TriggerNode, steps: Sequence[StepNode]
) -> Options:
    """Let a process wait for an unreachable target, unless a caller always waits for its result."""
    is_stated = node is not None and "outage_wait" in node.items
    if is_stated or trigger.capabilities.is_called or options.durability == "volatile":
        return options
    listening = trigger.listening
    has_caller = trigger.capabilities.serves_tool or (
        listening is not None and listening.reply == "result"
    )
    responds = any(step.capabilities.responds for top in steps for step in top.all_steps())
    if has_caller and not responds:
        return options
    return replace(options, outage_wait_ms=_OUTAGE_WAIT_MS)


@dataclass(frozen=True, slots=True)
class _OptionsParser:
    reader: ValueReader
    items: Mapping[str, YamlNode]

    def options(self) -> Options:
        by, limit, on_park = self._concurrency()
        require, prefer, zone, spread = self._placement()
        window_ms = self._dedup_window()
        return Options(
            failover=self._choice("failover", _FAILOVER),
            hold_for_ms=self._hold_for(),
            fast_failover=self._flag("fast_failover"),
            isolation=self._choice("isolation", _ISOLATION),
            concurrency_by=by,
            concurrency_limit=limit,
            priority=self._integer("priority", 0, 0, _PRIORITY_MAX),
            require=require,
            prefer=prefer,
            share=self._integer("share", 1, 1, _SHARE_MAX),
            overlap=self._overlap(keyed=by is not None),
            on_park=on_park,
            on_dead_letter=self._on_dead_letter(keyed=by is not None),
            zone=zone,
            spread=spread,
            timeout_ms=self._duration("timeout"),
            expires_ms=self._duration("expires"),
            outage_wait_ms=self._duration("outage_wait"),
            dedup_window_ms=window_ms,
            retain_ms=self._retain(window_ms or self.reader.limits.dedup_window_ms),
            deadline=self._deadline(),
            crash_budget=self._integer("crash_budget", 3, 1, _CRASH_BUDGET_MAX),
            max_failed=self._max_failed(),
            missing_fields=self._choice("missing_fields", _MISSING_FIELDS),
            optional_fields=self._texts("optional_fields"),
            runs_at=self._runs_at(),
            track=self._track(),
            durability=self._choice("durability", _DURABILITY),
        )

    def _choice(self, name: str, choices: tuple[str, ...]) -> str:
        """Return an option that must be one of `choices`. The first choice is the default."""
        field_node = self.items.get(name)
        if field_node is None:
            return choices[0]
        return self.reader.choice(field_node, f"options.{name}", choices) or choices[0]

    def _texts(self, name: str) -> tuple[str, ...]:
        field_node = self.items.get(name)
        return (self.reader.texts(field_node, f"options.{name}") or ()) if field_node else ()

    def _runs_at(self) -> tuple[str, ...]:
        field_node, where = self.items.get("runs_at"), "options.runs_at"
        if field_node is None or (names := self.reader.texts(field_node, where)) is None:
            return ()
        if not names or not all(map(_SITE_PATTERN.fullmatch, names)):
            what = "must list `hub`, names of sites, or patterns such as `store-*`"
            self.reader.report(field_node, where, what)
        return names

    def _flag(self, name: str) -> bool:
        field_node = self.items.get(name)
        return field_node is not None and bool(self.reader.boolean(field_node, f"options.{name}"))

    def _hold_for(self) -> int:
        field_node, where = self.items.get("hold_for"), "options.hold_for"
        if field_node is None:
            return 0
        hold_ms = self.reader.duration(field_node, where)
        failover = self.items.get("failover")
        if hold_ms == 0:
            self.reader.report(field_node, where, "must be greater than 0")
        elif failover is None or failover.text != "hold":
            self.reader.report(field_node, where, "has no effect without `failover: hold`")
        return hold_ms or 0

    def _integer(self, name: str, default: int, minimum: int, maximum: int) -> int:
        field_node = self.items.get(name)
        if field_node is None:
            return default
        value = self.reader.integer(field_node, f"options.{name}", minimum=minimum, maximum=maximum)
        return default if value is None else value

    def _duration(self, name: str) -> int:
        field_node = self.items.get(name)
        return (self.reader.duration(field_node, f"options.{name}") or 0) if field_node else 0

    def _dedup_window(self) -> int:
        window_ms = self._duration("dedup_window")
        limits = self.reader.limits
        shortest, longest = limits.dedup_window_ms_min, limits.dedup_window_ms_max
        if window_ms and not shortest <= window_ms <= longest:
            self.reader.report(
                self.items["dedup_window"],
                "options.dedup_window",
                f"must be from {shortest // 1_000} seconds to {longest // 86_400_000} days",
            )
        return window_ms

    def _deadline(self) -> Deadline | None:
        field_node = self.items.get("deadline")
        return (
            deadline_option.read_deadline(field_node, self.reader)
            if field_node is not None
            else None
        )

    def _retain(self, window_ms: int) -> int:
        field_node, where = self.items.get("retain"), "options.retain"
        retain_ms = self.reader.duration(field_node, where) if field_node else None
        if retain_ms is None:
            return 0
        if retain_ms < window_ms:
            what = (
                "must be at least as long as the deduplication window of "
                f"{window_ms // 1_000} seconds"
            )
            hint = (
                "a repeated idempotency key returns the original execution; increase "
                "`retain` or shorten options.dedup_window"
            )
            self.reader.report(self.items["retain"], where, what, hint)
        return retain_ms

    def _overlap(self, *, keyed: bool) -> str:
        field_node, where = self.items.get("overlap"), "options.overlap"
        if field_node is None:
            return ""
        value = self.reader.choice(field_node, where, _OVERLAP) or ""
        if value == "allow" and keyed:
            what = (
                "allow cannot be used with options.concurrency, which makes executions with "
                "the same key wait"
            )
            self.reader.report(field_node, where, what, "remove one of them")
        return value

    def _on_dead_letter(self, *, keyed: bool) -> str:
        field_node, where = self.items.get("on_dead_letter"), "options.on_dead_letter"
        if field_node is None:
            return "continue"
        value = self.reader.choice(field_node, where, _ON_DEAD_LETTER) or "continue"
        if value == "hold_key" and not keyed:
            what = "hold_key requires a concurrency key"
            self.reader.report(field_node, where, what, "add options.concurrency.by")
        return value

    def _concurrency(self) -> tuple[Expression | None, int, str]:
        field_node, where = self.items.get("concurrency"), "options.concurrency"
        if field_node is None or not self.reader.is_map(field_node, where):
            return None, 0, "block"
        self.reader.reject_unknown_fields(field_node, ("by", "limit", "on_park"), where)
        if "by" not in field_node.items:
            self.reader.report(
                field_node,
                where,
                "by is missing",
                "add an expression that returns the concurrency key",
            )
            return None, 0, "block"
        on_park = field_node.items.get("on_park")
        parked = self.reader.choice(on_park, f"{where}.on_park", _ON_PARK) if on_park else "block"
        by = self.reader.expression(field_node.items["by"], f"{where}.by", f"{where}.by")
        if "limit" not in field_node.items:
            return by, 1, parked or "block"
        limit = self.reader.integer(
            field_node.items["limit"], f"{where}.limit", minimum=1, maximum=_CONCURRENCY_MAX
        )
        return by, limit or 1, parked or "block"

    def _placement(self) -> tuple[dict[str, str], dict[str, str], str, str]:
        field_node, where = self.items.get("placement"), "options.placement"
        if field_node is None or not self.reader.is_map(field_node, where):
            return {}, {}, "", ""
        self.reader.reject_unknown_fields(
            field_node, ("require", "prefer", "zone", "spread"), where
        )
        spread = field_node.items.get("spread")
        spread_over = self.reader.choice(spread, f"{where}.spread", _SPREAD) if spread else ""
        zone = field_node.items.get("zone")
        in_zone = self.reader.text(zone, f"{where}.zone") if zone else ""
        require, prefer = (
            self.reader.text_map(field_node.items[name], f"{where}.{name}") or {}
            if name in field_node.items
            else {}
            for name in ("require", "prefer")
        )
        return require, prefer, in_zone or "", spread_over or ""

    def _track(self) -> Expressions | None:
        field_node, where = self.items.get("track"), "options.track"
        if field_node is None or not self.reader.is_map(field_node, where):
            return None
        limit = self.reader.limits.track_fields_max
        if len(field_node.items) > limit:
            self.reader.report(
                field_node, where, f"has more than the limit of {limit} keys (track_fields_max)"
            )
        compiled = {
            name: self.reader.expression(item, f"{where}.{name}", f"{where}.{name}")
            for name, item in field_node.items.items()
        }
        valid = {name: item for name, item in compiled.items() if item is not None}
        return Expressions(valid) if valid else None

    def _max_failed(self) -> MaxFailed:
        field_node, where = self.items.get("max_failed"), "options.max_failed"
        if field_node is None:
            return MaxFailed()
        share = _PERCENT.fullmatch(field_node.text)
        if share and float(share[1]) <= _PERCENT_MAX:
            return MaxFailed(percent=float(share[1]))
        if field_node.kind == "scalar" and field_node.text.isdecimal():
            return MaxFailed(count=int(field_node.text))
        self.reader.report(
            field_node,
            where,
            "must be a number of documents or a percentage up to 100%",
            "for example 0 or 5%",
        )
        return MaxFailed()
