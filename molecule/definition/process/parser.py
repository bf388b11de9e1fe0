"""Parse a process file into a `ProcessDefinition`, reporting all its errors at once."""

import re
from collections.abc import Collection, Mapping, Sequence
from contextlib import nullcontext
from dataclasses import dataclass, replace
from typing import Final

from molecule import __version__
from molecule.component.capabilities import capabilities_of
from molecule.component.clients.queue_clients import EndSubscription
from molecule.component.http.listener_protocols import ListeningTrigger
from molecule.component.imported_api import WEBHOOK
from molecule.component.registry import Registry
from molecule.component.spec import Spec
from molecule.component.triggering import PER_MESSAGE
from molecule.definition.analysis import (
    key_sources,
    later_writes,
    progress_plan,
    record_flow,
    record_origins,
    rereads,
    row_reports,
    single_reads,
)
from molecule.definition.analysis.record_safety import (
    approved_fields,
    ordered_reads,
    rejections,
    replaced_items,
    reread_files,
    row_checks,
    write_order,
)
from molecule.definition.process import (
    accepted_warnings,
    compensation,
    fast_failover,
    message_batches,
    variables,
)
from molecule.definition.process.checks import (
    batch_obstacles,
    bookmark_checks,
    change_lists,
    combined_file_checks,
    event_version_checks,
    newer_event_checks,
    paged_sources,
    partial_replacements,
    record_key_checks,
    replacement_checks,
    retry_checks,
    shared_file_checks,
    source_version_checks,
    spread_checks,
    unused_lookups,
    volatile_checks,
)
from molecule.definition.process.model import (
    BatchingPlan,
    Options,
    ProcessDefinition,
    SourceLocation,
    StepNode,
    TriggerNode,
)
from molecule.definition.process.options import read_options, with_default_outage_wait
from molecule.definition.process.replication import checks as replication_checks
from molecule.definition.process.replication import row_shape
from molecule.definition.process.step_parser import StepParser
from molecule.definition.process.step_scope import StepScope
from molecule.definition.process.subprocess_calls import ProcessIndex
from molecule.definition.process.sync import checks as sync_checks
from molecule.definition.syntax import keywords, removed_settings, type_suggestions
from molecule.definition.syntax.findings import Findings, Refusal
from molecule.definition.syntax.safe_yaml import YamlNode, load
from molecule.definition.syntax.value_reader import ValueReader
from molecule.model.errors import Finding, UnknownComponent
from molecule.model.naming.ids import ProcessName
from molecule.model.settings.limits import Limits

LANGUAGE_VERSION: Final = 2
PROCESS_NAME: Final = re.compile(r"[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?")
TOP_LEVEL_FIELDS: Final = (
    "molecule",
    "process",
    "description",
    "owner",
    accepted_warnings.FIELD,
    "trigger",
    "options",
    "variables",
    "steps",
)


@dataclass(frozen=True, slots=True)
class ParseResult:
    """The result of parsing. `definition` is None if and only if there are findings."""

    definition: ProcessDefinition | None
    findings: tuple[Finding, ...]
    warnings: tuple[Finding, ...]
    root: YamlNode | None = None


def parse_process(
    content: bytes,
    file: str,
    registry: Registry,
    limits: Limits,
    *,
    connections: Mapping[str, str] | None = None,
    tables: Collection[str] | None = None,
    processes: ProcessIndex | None = None,
    files: Mapping[str, bytes] | None = None,
    is_stored: bool = False,
) -> ParseResult:
    """Parse one process file.

    `connections` (name to connector type) and `tables` are those that the repository defines. If
    they are None, references are not checked. `processes` are the processes that this one may call.
    `files` are the repository's files, in which XSD schemas are looked up. With `is_stored`, the
    file belongs to a stored version, and admission errors are ignored.
    """
    index = processes or ProcessIndex({}, limits)

    def parse(*, auto_batches: bool, sends_requests: bool = False) -> ParseResult:
        findings = Findings(file, limit=limits.findings_max, is_stored=is_stored)
        definition = None
        root = load(content, findings, limits)
        if root is not None:
            reader = ValueReader(findings, registry.expressions, limits, tables, files)
            steps = StepParser(reader, registry, file, connections, index)
            definition = _ProcessParser(root, reader, steps, auto_batches, sends_requests).read()
        if definition is not None and not findings.errors:
            with nullcontext() if auto_batches else findings.admission():
                earlier = len(findings.warnings)
                definition = _with_checked_writes(definition, findings)
            if auto_batches:  # A refusal must end the optional attempt to batch.
                findings.errors += (x for x in findings.warnings[earlier:] if type(x) is Refusal)
        errors = findings.in_order()
        if definition is not None and root is not None and not errors:
            record_key_checks.check(definition, root, findings)
            retry_checks.warn(definition, findings)
        return ParseResult(
            None if errors else definition, errors, findings.warnings_in_order(), root
        )

    result = parse(auto_batches=False)
    single, functions = result.definition, registry.expressions.functions.values()
    if (
        single
        and single.trigger.listening
        and not any(batch_obstacles.of_shared_requests(single, functions))
    ):
        plan = BatchingPlan(shares_requests=True)
        return replace(result, definition=replace(single, batching=plan))
    if single is None or not _is_automatic(single.trigger):
        return result
    reason: object = next(batch_obstacles.of_batching(single, functions), None)
    if reason is None:
        # Batching changes the defaults of the steps, so they are read again.
        batched = parse(auto_batches=True, sends_requests=batch_obstacles.sends_requests(single))
        if batched.definition is None:
            reason = batched.findings[0].what
        elif not (reason := next(batch_obstacles.of_batching(batched.definition, functions), None)):
            return batched
    return replace(result, definition=replace(single, batching=message_batches.unbatched(reason)))


def _with_checked_writes(definition: ProcessDefinition, findings: Findings) -> ProcessDefinition:
    if partial_writes := partial_replacements.check(definition, findings):
        definition = replace(definition, partial_writes=partial_writes)
    paged_sources.require_whole_lists(definition)
    change_lists.check(definition, findings)
    replacement_checks.check_blocks(definition, findings)
    replacement_checks.check_targets(definition, findings)
    replacement_checks.check_records(definition, findings)
    source_version_checks.check(definition, findings)
    rejections.check(definition, findings)
    event_version_checks.check(definition, findings)
    newer_event_checks.check(definition, findings)
    bookmark_checks.check(definition, findings)
    combined_file_checks.check(definition, findings)
    unused_lookups.check(definition, findings)
    shared_file_checks.check(definition, findings)
    reread_files.connect(definition)
    return definition


def _is_automatic(trigger: TriggerNode) -> bool:
    return trigger.has_messages and trigger.config.text("per") == "auto"


@dataclass(frozen=True, slots=True)
class _ProcessParser:
    root: YamlNode
    reader: ValueReader
    steps: StepParser
    auto_batches: bool
    """Whether to read the steps for a list of messages, although the trigger has `per: auto`."""
    sends_requests: bool
    """Whether the trigger then forms short runs of messages, instead of having `per: batch`."""

    def read(self) -> ProcessDefinition | None:
        if not self.reader.is_map(self.root, ""):
            return None
        self.reader.reject_unknown_fields(self.root, TOP_LEVEL_FIELDS, "")
        accepted_warnings.check(self.root, "", self.reader)
        self._check_language_version()
        name = self._name()
        trigger = self._trigger()
        is_called = trigger is not None and trigger.capabilities.is_called
        options = read_options(self.root.items.get("options"), self.reader)
        if is_called and "options" in self.root.items:
            what = "a called process cannot have options"
            self.reader.report(
                self.root.items["options"],
                "options",
                what,
                "remove them; the options of the calling process apply",
            )
        field_node = self.root.items.get("steps")
        if field_node is None:
            self.reader.report(
                self.root, "", "steps is missing", "add `steps:` with at least one step"
            )
            return None
        self.steps.has_fast_failover = options.fast_failover
        self.steps.accepted_in_file = accepted_warnings.codes_of(self.root)
        is_batch = trigger is not None and trigger.batches_messages
        scope = StepScope(message_batch=is_batch, keeps_retries=self.sends_requests)
        steps = self.steps.steps(field_node, "steps", scope)
        # An error must end the optional attempt to batch, also in a stored version.
        with nullcontext() if self.auto_batches else self.reader.findings.admission():
            self._admit(options, trigger, steps)
            if trigger is None:
                return None
            options = with_default_outage_wait(
                options, self.root.items.get("options"), trigger, steps
            )
            steps, shape = row_shape.apply(trigger, steps, self.steps)
        steps = single_reads.marked(trigger, steps)
        row_reports.connect(trigger, steps)
        later_writes.connect(steps)
        key_sources.connect(steps)
        record_origins.connect(trigger, steps)
        ordered_reads.connect(steps)
        definition = ProcessDefinition(
            ProcessName(name),
            self._text("description"),
            self._text("owner"),
            trigger,
            options,
            steps,
            tuple(sorted(self.steps.used_connections)),
            tuple(sorted(self.steps.used_tables)),
            self.steps.file,
            tuple(sorted(self.steps.used_processes)),
            reads_parent="parent" in self.reader.engine.read,
            reads_environment="environment" in self.reader.engine.read,
            retries_bodies=any(step.retries_body for top in steps for step in top.all_steps()),
            schemas=tuple(self.reader.schemas.values()),
            profiles=tuple(sorted(self.steps.used_profiles)),
            row_shape=shape,
            rereads=rereads.plan(steps),
            flow=record_flow.plan(steps, trigger),
            list_checks=replaced_items.checks_by_step(steps),
            progress=progress_plan.plan(steps, trigger),
            state=variables.read(
                self.root, self.steps, options=options, trigger=trigger, steps=steps
            ),
        )
        if self.reader.findings.errors:
            return definition
        if is_batch:
            batching = message_batches.plan(definition, is_automatic=self.auto_batches)
            definition = replace(definition, batching=batching)
        checks = row_checks.plan(definition, self.reader.limits)
        definition = replace(definition, row_checks=checks)
        definition = replace(definition, approved_fields=approved_fields.plan(definition))
        return replace(definition, write_order=write_order.plan(definition))

    def _admit(
        self, options: Options, trigger: TriggerNode | None, steps: tuple[StepNode, ...]
    ) -> None:
        root, reader, file = self.root, self.reader, self.steps.file
        if trigger is not None and trigger.batches_messages:
            message_batches.check(root, reader, options, steps)
        compensation.check_options(root, reader, options, steps)
        _check_collect(root, reader, options, steps)
        sync_checks.check_process(root, reader, options, steps)
        spread_checks.check(root, reader, options=options, steps=steps, file=file)
        fast_failover.check(root, reader, options=options, trigger=trigger, steps=steps)
        replication_checks.check(root, reader, options=options, trigger=trigger, steps=steps)
        volatile_checks.check(
            root, reader, options=options, trigger=trigger, steps=steps, file=file
        )

    def _check_language_version(self) -> None:
        field_node = self.root.items.get("molecule")
        hint = f"set `molecule: {LANGUAGE_VERSION}`"
        if field_node is None:
            self.reader.report(self.root, "molecule", "the language version is missing", hint)
        elif isinstance(field_node.value, int) and field_node.value > LANGUAGE_VERSION:
            what = (
                f"language version {field_node.text} needs a release of Molecule later than "
                f"{__version__}, which reads version {LANGUAGE_VERSION}"
            )
            self.reader.report(field_node, "molecule", what, f"upgrade Molecule, or {hint}")
        elif isinstance(field_node.value, str) and field_node.text.isdecimal():
            what = "the language version must be a number, not a string"
            self.reader.report(field_node, "molecule", what, "remove the quotes")
        elif field_node.text == "1":
            hint = "run `molecule process upgrade` in the folder, which names what else to change"
            self.reader.report(field_node, "molecule", "language version 1 was removed", hint)
        elif field_node.value != LANGUAGE_VERSION:
            self.reader.report(
                field_node, "molecule", f"unsupported language version {field_node.text}", hint
            )

    def _name(self) -> str:
        field_node = self.root.items.get("process")
        if field_node is None:
            self.reader.report(
                self.root, "process", "the process name is missing; add `process: NAME`"
            )
            return ""
        name = self.reader.text(field_node, "process") or ""
        if name and not PROCESS_NAME.fullmatch(name):
            self.reader.report(
                field_node,
                "process",
                f"{name!r} is not a valid process name",
                "use at most 63 of a-z, 0-9 and -, with no hyphen at either end",
            )
        return name

    def _text(self, name: str) -> str:
        field_node = self.root.items.get(name)
        return (self.reader.text(field_node, name) or "") if field_node else ""

    def _trigger(self) -> TriggerNode | None:
        node = self.root.items.get("trigger")
        if node is None:
            # A process without a trigger is started manually.
            node = YamlNode("map", self.root.line, self.root.column)
            default = keywords.DEFAULT_TRIGGER
            node.items["type"] = YamlNode("scalar", node.line, node.column, default, default)
        if node.kind != "map":
            self.reader.report(node, "trigger", "must be a map", "for example {type: manual}")
            return None
        field_node = node.items.get("type")
        type_ = self.reader.text(field_node, "trigger.type") if field_node else None
        if field_node is None:
            self.reader.report(
                node,
                "trigger",
                "type is missing",
                "add a trigger type, such as manual or file.watch",
            )
        if field_node is None or type_ is None:
            return None
        registry = self.steps.registry
        try:
            component = registry.trigger(type_)
        except UnknownComponent:
            hint = type_suggestions.suggest_type(
                type_, type_suggestions.TRIGGERS, registry.triggers
            )
            self.reader.report(field_node, "trigger.type", f"unknown trigger type {type_}", hint)
            return None
        spec = component.spec
        if not isinstance(spec, Spec):
            return None
        if spec.fields.get("webhook") is WEBHOOK and "webhook" in node.items:
            node = self.steps.references.webhook(node, "trigger")
            if node is None:
                return None
        allowed = ("type", *spec.fields, *(("connection",) if spec.connection else ()))
        self.reader.reject_unknown_fields(node, allowed, "trigger")
        node = removed_settings.without_removed_values(
            node, spec.fields, "trigger", self.reader.findings
        )
        if (dedup := node.items.get("dedup")) and dedup.text == keywords.NO_DEDUP:
            node = replace(node, items={k: v for k, v in node.items.items() if v is not dedup})
        has_messages = spec.fields.get("per") is PER_MESSAGE
        if self.auto_batches and not self.sends_requests:
            position = (node.line, node.column)
            per = YamlNode("scalar", *position, "batch", "batch")
            node = replace(
                node, items=node.items | {"per": per}, keys={"per": position} | node.keys
            )
        connection = None
        if spec.connection or spec.may_name:
            connection = self.steps.connection(node, component, "trigger", spec.may_name)
        config = self.reader.config(node, spec.fields, "trigger")
        instance = self.steps.create_component(component, config, node, "trigger")
        if config is None or instance is None:
            return None
        location = SourceLocation(self.steps.file, node.line, node.column)
        listening = instance.listening if isinstance(instance, ListeningTrigger) else None
        subscription: EndSubscription | None = capabilities_of(instance).hearing
        name_node = self.root.items.get("process")
        if (
            subscription is not None
            and name_node is not None
            and name_node.text == subscription.process
        ):
            what = (
                "a process cannot be triggered by its own executions, because it would run forever"
            )
            self.reader.report(node, "trigger.process", what, "name another process")
        self.steps.record_tables(spec, config)
        return TriggerNode(
            type_,
            instance,
            config,
            connection,
            location,
            consumes=spec.runs,
            spec=spec,
            more_connections=self.steps.more_connections(node, component, "trigger"),
            listening=listening,
            hearing=subscription,
            has_messages=has_messages,
            batches_messages=has_messages and (self.auto_batches or config.text("per") == "batch"),
        )


def _check_collect(
    root: YamlNode, reader: ValueReader, options: Options, steps: Sequence[StepNode]
) -> None:
    """Report `overlap: skip` or `overlap: replace` in a process with a `collect` step.

    `collect` starts a new execution for the collected list. `skip` would drop that execution, and
    `replace` would cancel the ones that supplied the documents.
    """
    if options.overlap in ("skip", "replace") and any(step.spec.at_top for step in steps):
        what = (
            f"{options.overlap} cannot be used with a collect step, which starts an execution "
            "while others are still running"
        )
        where = "options.overlap"
        reader.report(root.items["options"].items["overlap"], where, what, "remove `overlap`")
