"""Serve requests that must not block the node process, such as builds and admission checks.

Builds run in a thread, because a repository may be large.

Invariant: whatever a user's files contain, the result is a reply with lint findings or an error
code, never a worker crash.
"""

import asyncio
import time
from collections.abc import Awaitable, Callable, Iterable
from dataclasses import asdict
from functools import partial

import orjson
import structlog

from molecule.component.http.http_response import Answer
from molecule.component.http.listener_protocols import (
    ListenerSettings,
    ListeningTrigger,
    RawRequest,
)
from molecule.component.registry import Registry
from molecule.config import Limits
from molecule.definition import deployment_destinations, version_description
from molecule.definition import package as packages
from molecule.definition.resources import build_records
from molecule.definition.resources.build_results import BuildResult, BuiltOptions
from molecule.engine.control import corrected_records, repair_profiles
from molecule.engine.protocol.failures import escape_invalid
from molecule.model import error_text
from molecule.model.codec import payload
from molecule.model.encoding import unmapped_rows
from molecule.model.errors import (
    Finding,
    InvalidConfig,
    InvalidProcess,
    MoleculeError,
    NotFound,
    Unauthenticated,
    Unavailable,
)
from molecule.model.naming.credential_references import LOCAL_PREFIXES
from molecule.model.runtime import resource_shortages
from molecule.wire.v1 import commands_pb2 as c
from molecule.wire.v1 import worker_pb2 as w
from molecule.worker.network import requests as network
from molecule.worker.runtime import listener_api
from molecule.worker.runtime.process_cache import ProcessCache
from molecule.worker.security.node_secrets import NodeSecrets
from molecule.worker.services import connection_test

_log = structlog.get_logger()

DryRun = Callable[[w.DryRun], Awaitable[w.WorkerReply]]
Design = Callable[[w.DesignTask, Registry, Limits], Awaitable[w.WorkerReply]]


async def handle_request(
    request: w.WorkerRequest,
    process_cache: ProcessCache,
    registry: Registry,
    limits: Limits,
    *,
    dry_run: DryRun | None = None,
    design: Design | None = None,
) -> w.WorkerReply:
    """Handle a request and return a reply with the same number."""
    try:
        match request.WhichOneof("kind"):
            case "build":
                reply = await asyncio.to_thread(_build, request.build, registry, limits)
            case "describe":
                reply = await asyncio.to_thread(
                    _describe, request.describe, registry, limits, process_cache.credentials.on_node
                )
            case "door":
                reply = await _evaluate_admission(request.door, process_cache)
            case "describe_network":
                version = request.describe_network
                reply = await asyncio.to_thread(network.describe, version, registry, limits)
            case "test_connection" if request.test_connection.probe:
                order, credentials = request.test_connection, process_cache.credentials
                reply = w.WorkerReply(tested=await network.probe(order, credentials, limits))
            case "test_connection":
                tested = await connection_test.run(request.test_connection, process_cache, limits)
                reply = w.WorkerReply(tested=tested)
            case "dry_run" if dry_run is not None:
                reply = await dry_run(request.dry_run)
            case "design" if design is not None:
                reply = await design(request.design, registry, limits)
            case _:
                reply = w.WorkerReply(
                    code="unknown_request", message="this worker is too old to handle the request"
                )
    except MoleculeError as error:
        reply = w.WorkerReply(code=error.code, message=escape_invalid(error.message))
    except Exception as error:  # noqa: BLE001 - the caller receives the error
        message = escape_invalid(error_text.describe(error))
        reply = w.WorkerReply(code="internal", message=message)
        if resource_shortages.is_shortage(error):
            # The request is not at fault, and a permanent error would make the caller give up.
            message = "the worker is temporarily out of memory or files"
            reply = w.WorkerReply(code=Unavailable.code, message=message)
        else:
            _log.exception("request_broken", kind=request.WhichOneof("kind"))
    reply.number = request.number
    return reply


def _build(request: w.BuildPackage, registry: Registry, limits: Limits) -> w.WorkerReply:
    files, deployed = dict(request.files), deployed_of(request)
    if not request.built_max:
        return _build_reply(
            packages.build(
                files, request.environment, registry, limits, deployed, is_stored=request.is_stored
            )
        )
    increment = build_records.Increment(build_records.decode(request.records), request.built_max)
    built = packages.build(files, request.environment, registry, limits, increment=increment)
    reply = _build_reply(built)
    if not built.findings:
        reply.increment.records = build_records.encode(increment.records)
        reply.increment.is_partial = increment.is_partial
        reply.increment.unchanged.extend(
            record.process
            for file, record in increment.records.items()
            if record is increment.earlier.get(file) and not record.is_called
        )
    return reply


def deployed_of(request: w.BuildPackage | w.DesignTask) -> packages.Deployed | None:
    """Return the part of an environment over which the request's files are laid, if any."""
    if not request.HasField("deployed"):
        return None
    deployed = request.deployed
    return packages.Deployed(
        deployed.environment, deployed.settings, dict(deployed.files), deployed.grants
    )


def _describe(
    request: w.DescribeVersion, registry: Registry, limits: Limits, on_node: NodeSecrets
) -> w.WorkerReply:
    """Describe a process version as JSON.

    If the request has environment settings, the key `fit` describes the version in that
    environment, including its missing credentials, and `destinations` lists what it connects to.
    """
    package, settings = request.package, request.environment_settings
    if request.openapi_only:
        described = version_description.of_package(package, registry, limits, with_openapi=True)
        return w.WorkerReply(description=orjson.dumps({"openapi": described.openapi}))
    if request.warnings_only:
        warnings = version_description.coded_warnings(package, registry, limits)
        return w.WorkerReply(description=orjson.dumps(warnings))
    if request.refusals_only:
        refusals = version_description.refusals(package, registry, limits, settings)
        return w.WorkerReply(description=orjson.dumps({"refusals": refusals}))
    if request.receivers_only:
        receivers = deployment_destinations.receivers(package, settings, registry, limits)
        return w.WorkerReply(description=orjson.dumps({"receivers": receivers}))
    details = asdict(version_description.of_package(package, registry, limits)) if package else {}
    if settings:
        details["destinations"], details["credential_uses"] = deployment_destinations.collect(
            package, settings, registry, limits
        )
    if package and settings:
        fit = version_description.in_environment(package, settings, registry, limits)
        details["fit"] = asdict(fit) | {
            "credentials_missing": _missing_credentials(fit.credentials, on_node)
        }
    return w.WorkerReply(description=orjson.dumps(details))


def _missing_credentials(credentials: Iterable[str], on_node: NodeSecrets) -> list[str]:
    """Return the `env:` and `file:` secret references that this node cannot resolve.

    Cluster credentials are skipped, because the replicated state knows which of them exist.
    """
    missing = []
    for reference in credentials:
        if not reference.startswith(LOCAL_PREFIXES):
            continue
        try:
            on_node.value(reference)
        except InvalidConfig:
            missing.append(reference)
    return missing


def _build_reply(built: BuildResult) -> w.WorkerReply:
    return w.WorkerReply(
        code=InvalidProcess.code if built.findings else "",
        message=f"{len(built.findings)} validation errors were found" if built.findings else "",
        findings=_findings(built.findings),
        warnings=_findings(built.warnings),
        versions=[
            w.BuiltVersion(
                process=version.process,
                version=version.version,
                options=_options(version.options),
                package=version.package,
                trigger_on=version.trigger_on,
                components=version.components,
                guarantees=orjson.dumps(version.guarantees),
            )
            for version in built.versions
        ],
        environment_settings=built.environment_settings,
    )


def _findings(findings: Iterable[Finding]) -> list[w.FoundFault]:
    return [
        w.FoundFault(
            file=finding.file,
            line=finding.line,
            column=finding.column,
            where=finding.where,
            what=finding.what,
            hint=finding.hint,
            code=finding.code,
        )
        for finding in findings
    ]


def _options(options: BuiltOptions) -> c.VersionOptions:
    return c.VersionOptions(
        failover=options.failover,
        keyed=options.keyed,
        concurrency_limit=options.concurrency_limit,
        timeout_ms=options.timeout_ms,
        crash_budget=options.crash_budget,
        priority=options.priority,
        require=dict(options.require),
        prefer=dict(options.prefer),
        has_trigger=options.has_trigger,
        on_dead_letter=options.on_dead_letter,
        tracked=options.tracked,
        hold_for_ms=options.hold_for_ms,
        isolation=options.isolation,
        overlap=options.overlap,
        on_park=options.on_park,
        share=options.share,
        zone=options.zone,
        spread=options.spread,
        expires_ms=options.expires_ms,
        dedup_window_ms=options.dedup_window_ms,
        listener=_listener(options.listening),
        gates=[c.GatePolicy(**asdict(policy)) for policy in options.gates],
        durability=options.durability,
        hearing=c.Hearing(**asdict(options.hearing)) if options.hearing is not None else None,
        retain_ms=options.retain_ms,
        requires=options.requires,
        pure=options.is_pure,
        fast_failover=options.fast_failover,
        traits=options.traits,
        deadline=c.Deadline(**asdict(options.deadline)) if options.deadline is not None else None,
    )


def _listener(listening: ListenerSettings | None) -> c.Listener | None:
    return None if listening is None else c.Listener(**asdict(listening))


async def _authenticate_caller(
    request: w.EvaluateDoor, process_cache: ProcessCache
) -> w.WorkerReply:
    """Authenticate a listener's caller; raises an error that contains no secret if that fails."""
    with process_cache.using(request.version, request.environment) as entry:
        trigger = entry.process.definition.trigger
        if not isinstance(trigger.component, ListeningTrigger) or trigger.connection is None:
            raise NotFound("this version has no listener that authenticates callers with a key")
        client = await entry.client(trigger.connection)
        incoming = RawRequest(dict(request.came.headers), request.came.body, client.public_url)
        now_ms = time.time_ns() // 1_000_000
        check = partial(trigger.component.check_caller, incoming, client.secrets(), now_ms=now_ms)
        try:
            await listener_api.run_by_size(check, len(incoming.body))
        except Unauthenticated as error:
            answer = error.facts.get("answer")
            return w.WorkerReply(
                code=error.code,
                message=escape_invalid(error.message),
                lacks_credentials="credentials_missing" in error.facts,
                is_ping="ping" in error.facts,
                response=listener_api.encode(answer) if isinstance(answer, Answer) else None,
            )
    return w.WorkerReply()


async def _evaluate_admission(
    request: w.EvaluateDoor, process_cache: ProcessCache
) -> w.WorkerReply:
    if request.HasField("came"):
        return await _authenticate_caller(request, process_cache)
    process = process_cache.open(request.version, request.environment).process
    if request.HasField("outcome"):
        return w.WorkerReply(response=await listener_api.build_response(process, request.outcome))
    if request.describes_repair:
        profile = await asyncio.to_thread(
            repair_profiles.profile_of, process.definition, process.tables
        )
        return w.WorkerReply(description=orjson.dumps(profile))
    if request.HasField("beginning"):
        (record,) = payload.decode_documents(request.inputs[0])
        read = corrected_records.read(process.definition, request.beginning.begins_at, record)
        content = payload.encode_documents([read])
        return w.WorkerReply(description=b"" if content == request.inputs[0] else content)
    if request.finds_keys:
        (record,) = payload.decode_documents(request.inputs[0])
        row = record if unmapped_rows.place_of(record) is None else unmapped_rows.row_of(record)
        keys = process.stamper.readable_keys(row, now_ms=time.time_ns() // 1_000_000)
        length_max = process.stamper.limits.track_value_length_max
        track = {name: text for name, text in keys.items() if len(text) <= length_max}
        return w.WorkerReply(stamps=[w.DoorStamp(track=track)])
    stamps: list[w.DoorStamp] = []
    for content in request.inputs:
        if stamps:
            await asyncio.sleep(0)
        is_request = request.is_listener_request
        stamps.append(await listener_api.stamp(process, content, is_listener_request=is_request))
    return w.WorkerReply(stamps=stamps)
