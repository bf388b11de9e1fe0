"""On a site, serve the reads and actions that its hub relays."""

import asyncio
import base64
import re
from collections.abc import Iterable, Mapping
from typing import Any, Final

import orjson

from molecule.hybrid.design import site_drafts
from molecule.hybrid.feature_interface import HybridContext
from molecule.hybrid.relay import allow_list
from molecule.hybrid.relay.response_filter import ALIAS_PREFIX, Disclosure
from molecule.hybrid.relay.site_policy import SitePolicy
from molecule.model.codec import lossless_json
from molecule.model.errors import Forbidden, MoleculeError, NotFound
from molecule.model.hybrid import policy_refusals
from molecule.model.hybrid.relay import RelayedOperation, RelayedView
from molecule.model.naming.ids import ExecutionId, ProcessName
from molecule.model.operations.declaration.base import ActionOperation, Operation
from molecule.model.operations.request_fields import idempotency_keys
from molecule.model.operations.tables_queues_triggers import (
    LIST_QUEUE_ITEMS,
    LIST_QUEUES,
    PAUSE_QUEUE,
    PURGE_QUEUE,
    RESUME_QUEUE,
)
from molecule.model.responses.data_movement.replications import ComparisonShape, ReplicationShape
from molecule.node.access.payloads import redaction
from molecule.node.access.payloads.reveals import reveals_payloads
from molecule.wire.v1 import door_pb2 as d

_NAMING_A_QUEUE: Final = (LIST_QUEUE_ITEMS, PAUSE_QUEUE, RESUME_QUEUE, PURGE_QUEUE)
_KEY_PREFIX: Final = "via-hub-"
_INLINE_BYTES_MAX: Final = 64 * 1024
"""A larger response is filtered in a thread, so that it does not block the event loop."""


class SiteOperations:
    """Runs an allowed operation through the site's own API, and filters its response."""

    def __init__(self, context: HybridContext, policy: SitePolicy) -> None:
        self._context, self._policy = context, policy
        self._queues = context.declared_queues()

    async def call(self, _hub: str, request: RelayedOperation) -> RelayedView:
        """Return the response that the hub may see."""
        operation = allow_list.lookup(request.operation)
        is_action = isinstance(operation, ActionOperation)
        given = lossless_json.loads_stored(request.body or b"{}") if is_action else request.query
        environment = await self._policy.environment_of(operation.scope, request.name, given)
        is_for_queues = operation in (LIST_QUEUES, *_NAMING_A_QUEUE)
        declared_queues = await self._queues.names() if is_for_queues else ()
        names_tables = operation.response in (ReplicationShape, ComparisonShape)
        declared_words = await self._words_of(request.name) if names_tables else ()
        replications, is_replication = await self._policy.replications(
            operation.scope, request.name
        )
        # Nothing is awaited from here to `acting_for`, which notices later changes to the policy.
        disclosure = self._policy.disclosure(environment, operation.scope)
        disclosure.declared_queues, disclosure.declared_words = declared_queues, declared_words
        disclosure.replications, disclosure.concerns_replication = replications, is_replication
        allow_list.check_request(
            operation,
            given,
            shared=disclosure.shared,
            allowed=self._policy.allowed(operation, environment),
            environment=environment,
            has_files=bool(request.files),
        )
        name, parameters = self._resolve_aliases(operation, request.name, given, disclosure)
        parameters |= site_drafts.admit(
            self._context, operation, environment, has_files=bool(request.files)
        )
        # With `payload.read`, a text search looks in both business keys and error messages.
        reads_data = "q" not in given or {"business_keys", "error_messages"} <= {*disclosure.shared}
        service = self._context.api.service
        with (
            redaction.aliasing(is_active="business_keys" not in disclosure.shared),
            self._policy.acting_for(
                request.caller,
                request.name,
                is_change=is_action,
                reads_data=reads_data,
                environment=environment,
                operation=operation,
            ) as credentials,
        ):
            if is_action:
                action = d.ActRequest(
                    credentials=credentials,
                    action=request.operation,
                    id=name,
                    json=lossless_json.dumps(parameters),
                    files={path: base64.b64decode(each) for path, each in request.files.items()},
                    wait_ms=min(request.wait_ms, self._context.config.limits.wait_ms_max),
                )
                reply = await service.act(action)
            else:
                read = d.ReadRequest(
                    credentials=credentials,
                    resource=request.operation,
                    id=name,
                    query=parameters,
                    fresh=request.fresh,
                )
                reply = await service.read(read)
        if len(reply.json) > _INLINE_BYTES_MAX:
            return await asyncio.to_thread(_filter, reply, operation, disclosure)
        return _filter(reply, operation, disclosure)

    async def _words_of(self, deployment: str) -> set[str]:
        """Return the words of a deployed process, which include the tables that it names."""
        state, (environment, _, process) = self._context.state(), deployment.partition("/")
        if (active := state.deployments.get((environment, ProcessName(process)))) is None:
            return set()
        try:
            package = await self._context.sources.package(
                state.versions[active.process, active.version]
            )
        except MoleculeError:
            return set()  # The names stay hidden, and the error would bypass the site's filter.
        text = "\n".join(orjson.loads(package)["files"].values()).lower()
        return {*re.findall(r"[\w$]+", text), *re.findall(r"[\w$.-]+", text)}

    def _resolve_aliases(
        self,
        operation: Operation,
        name: str,
        given: Mapping[str, Any],
        disclosure: Disclosure,
    ) -> tuple[str, dict[str, Any]]:
        """Return the name and the parameters with real effect keys and queue names."""
        state, parameters = self._context.state(), dict(given)
        for key in given.keys() & idempotency_keys(operation):
            # A caller may repeat a request with the key that the response showed.
            parameters[key] = _KEY_PREFIX + str(given[key]).removeprefix(_KEY_PREFIX)
        if operation in _NAMING_A_QUEUE:
            environment, _, queue = name.partition("/")
            known = (*state.item_queues, *state.controls.queues)
            queues = [each.queue for each in known if each.environment == environment]
            queue = _resolve(queue, queues, disclosure)
            # Any name can be paused, so an unknown alias would seem to succeed.
            if (
                operation is not LIST_QUEUE_ITEMS
                and queue.startswith(ALIAS_PREFIX)
                and queue not in queues
            ):
                raise NotFound(f"no queue at site {disclosure.site} has the alias {queue}")
            return f"{environment}/{queue}", parameters
        execution = state.executions.get(ExecutionId(name))
        effects = list(execution.intents) if execution is not None else []
        if given.get("effect"):
            parameters["effect"] = _resolve(given["effect"], effects, disclosure)
        if given.get("answers"):
            parameters["answers"] = [
                {**each, "effect": _resolve(each["effect"], effects, disclosure)}
                for each in given["answers"]
            ]
        return name, parameters


def _resolve(alias: str, keys: Iterable[str], disclosure: Disclosure) -> str:
    """Return the key that has an alias. An unknown alias is returned, and then matches nothing."""
    if alias.startswith(ALIAS_PREFIX):
        return next((key for key in keys if disclosure.alias(key) == alias), alias)
    if "business_keys" not in disclosure.shared and alias not in disclosure.declared_queues:
        # Accepting the real key would confirm a guess about it.
        raise Forbidden(
            "the site does not share business keys (`site.share`); use the alias that it shows, "
            f"{ALIAS_PREFIX}…, or run {policy_refusals.command('site.share', 'business_keys')} "
            "at the site"
        )
    return alias


def _filter(reply: d.ReadReply, operation: Operation, disclosure: Disclosure) -> RelayedView:
    model = operation.response
    view = disclosure.record(model, lossless_json.loads_stored(reply.json)) if model else {}
    if disclosure.withheld:
        view["withheld"] = sorted(disclosure.withheld)
    return RelayedView(
        body=lossless_json.dumps(view),
        age_ms=reply.age_ms,
        has_payloads=reveals_payloads(operation, view),
    )
