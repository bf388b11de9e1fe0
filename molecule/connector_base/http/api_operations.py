"""Base classes for the operations of a `JsonApi`."""

from abc import ABC, abstractmethod
from collections.abc import AsyncIterator, Mapping, Sequence
from dataclasses import asdict, dataclass, replace
from http import HTTPStatus
from typing import Any, ClassVar, Final
from urllib.parse import unquote

from molecule.component.capabilities import Transfers
from molecule.component.config import Config
from molecule.component.contract import CallContext, Reply, Request, StepContext
from molecule.component.spec import Example, Field, Spec
from molecule.component.writes import SENDS, Writes
from molecule.connector_base.file.read import PART_BYTES, group_into_parts, store_parts
from molecule.connector_base.http.json_api import JsonApi, Response
from molecule.connector_base.http.responses.body_errors import BodyCheck
from molecule.connector_base.http.responses.common_errors import Forms
from molecule.connector_base.http.responses.item_results import unconfirmed
from molecule.connector_base.http.responses.response_bodies import parse_body
from molecule.connector_base.support import record_batches
from molecule.connector_base.support.target_errors import no_answer
from molecule.model.document import Document, Stored
from molecule.model.effect import Effect, WriteKind
from molecule.model.errors import StepError

_SPEC: Final = Spec(
    "",
    connection=True,
    errors=(
        "transient.definite: no connection, or 429. transient.unknown: a timeout or most 5xx after "
        "sending. permanent: most 4xx. data: an invalid document. limit: the result is too large."
    ),
    across_failover="The request is sent again.",
)
READ_SPEC: Final = replace(_SPEC, reads_outside=True)
_GONE: Final = (HTTPStatus.NOT_FOUND, HTTPStatus.GONE)


class ApiStep(ABC):
    """The base of a `JsonApi`'s operations. The step's fields are in `self.config`."""

    effect = Effect.PURE
    default_output = "replace"
    extras: tuple[str, ...] = ("http",)
    """The extras that a node needs to run the step."""
    _base_spec: ClassVar[Spec] = READ_SPEC

    def __init__(self, config: Config) -> None:
        self.config = config

    @classmethod
    def spec(
        cls,
        summary: str,
        *,
        example: Example,
        fields: Mapping[str, Field] | None = None,
        **options: Any,
    ) -> Spec:
        """Return the spec for a subclass. `options` are attributes of `Spec`."""
        declared = {**cls._base_spec.fields, **(fields or {})}
        return replace(cls._base_spec, summary=summary, example=example, fields=declared, **options)

    @abstractmethod
    def prepare(self, document: Document, context: StepContext) -> Request:
        """Build the request, usually with `api_request`. This must be pure."""


class Read(ApiStep):
    """Sends one request that changes nothing."""

    _base_spec = READ_SPEC

    async def perform(self, client: JsonApi, request: Request, call: CallContext) -> Reply:
        """Return the JSON object or array of the response as one document."""
        response = await client.fetch(request, call)
        body = await response.json((dict, list))
        await _check_body(client, request, response, body)
        return Reply((body,), f"{request.target} -> {response.status}")


class Write(ApiStep):
    """Sends one request that changes something."""

    writes = SENDS
    effect = Effect.ONCE
    """Set this to `Effect.IDEMPOTENT` if the request is safe to repeat."""
    default_output = "keep"
    _base_spec = replace(
        _SPEC,
        across_failover=(
            "An idempotent request is sent again. Any other is sent again only if `verify` or an "
            "operator finds that it had no effect."
        ),
    )

    async def perform(self, client: JsonApi, request: Request, call: CallContext) -> Reply:
        """Return the response's body. Of the unusable ones, only a web page fails the write."""
        try:
            response = await client.fetch(request, call, needs_body=False)
        except StepError as error:
            is_repeated_delete = request.body["method"] == "DELETE" and call.may_repeat
            if is_repeated_delete and error.facts.get("status") in _GONE:
                return Reply((None,), f"{request.target}: already deleted")
            raise
        body = parse_body(response.content, response.headers, strict=False, format_="json")
        # A subclass with its own `perform` may examine the body.
        is_unexamined = type(self).perform is Write.perform
        forms = Forms.FLAGS if is_unexamined else Forms.NONE
        await _check_body(client, request, response, body, forms)
        note = ": the response is larger than response_bytes_max" if response.is_too_large else ""
        reply = Reply((body,), f"{request.target} -> {response.status}{note}")
        if response.status == HTTPStatus.MULTI_STATUS and is_unexamined:
            return unconfirmed(reply, request, "check the response")
        return reply


async def _check_body(
    client: JsonApi, request: Request, response: Response, body: Any, forms: Forms = Forms.NONE
) -> None:
    raw = response.status, response.headers, response.content
    await BodyCheck().check(client, request, raw, body, forms)


class Download(ApiStep, Transfers):
    """Streams a response into the cluster's storage, like `file.read` with `large`."""

    async def perform(self, client: JsonApi, request: Request, call: CallContext) -> Reply:
        """Return the content as `Stored`, or as bytes outside a cluster."""
        keep = call.keep
        if keep is None:
            return Reply(((await client.fetch(_accepting_any(request), call)).content,))
        name = unquote(request.body["path"].partition("?")[0].rpartition("/")[2])

        async def store(chunks: AsyncIterator[bytes]) -> Stored:
            return await store_parts(group_into_parts(chunks, PART_BYTES), name, keep)

        stored = await client.stream(request, call, store)
        return Reply((stored,), f"{request.target}: {stored.size_bytes} bytes")


def _accepting_any(request: Request) -> Request:
    headers = {"Accept": "*/*", **request.body.get("headers", {})}
    return replace(request, body={**request.body, "headers": headers})


@dataclass(frozen=True, slots=True)
class Rejection:
    """The reason why an API rejected one record of a batch."""

    message: str
    code: str = "rejected"


class BatchUpsert(ApiStep):
    """Writes a document, or the items of a list, in batches that are safe to repeat.

    Each batch has its own retries and checkpoint. A rejected item becomes a dead letter. The step
    has the field `values`.
    """

    writes = Writes(WriteKind.OVERWRITE, by_row=True)
    effect = Effect.IDEMPOTENT
    default_output = "keep"
    is_paged = True
    batch_size = 100
    """The number of records per request."""
    records_max = 5_000
    """The longest list that the step takes."""
    _base_spec = replace(
        _SPEC,
        fields={"values": record_batches.VALUES, "partial": record_batches.PARTIAL},
        across_failover="The batches after the last checkpoint are sent again, unchanged.",
    )

    def convert(self, record: dict[str, Any]) -> Any:
        """Return a record as the API expects it, or raise a data error. This must be pure."""
        return record

    @abstractmethod
    async def write(self, client: Any, records: list[Any], call: CallContext) -> Sequence[Any]:
        """Send one request, and return a result or a `Rejection` for each record, in order."""

    def prepare(self, document: Document, context: StepContext) -> Request:
        """Convert the records."""
        reader = record_batches.RecordReader(
            self.config, self.convert, records_max=self.records_max, updates=True
        )
        return reader.request("upsert", document, context)

    async def perform(self, client: JsonApi, request: Request, call: CallContext) -> Reply:
        """Write the next batch."""
        entries, failed = record_batches.split_invalid(request)
        batch, remaining = entries[: self.batch_size], entries[self.batch_size :]
        records = [entry["record"] for entry in batch]
        outcomes = await self.write(client, records, call) if batch else ()
        if len(outcomes) != len(batch):
            message = f"the API returned {len(outcomes)} results for {len(batch)} records"
            raise no_answer(message, "unreadable_response", sent=True)
        results = []
        for entry, outcome in zip(batch, outcomes, strict=True):
            if isinstance(outcome, Rejection):
                failed.append(record_batches.failure(entry, outcome.code, outcome.message))
            else:
                results.append(outcome)
        return record_batches.batch_reply(
            request, results, failed, remaining, accepted=len(results)
        )


@dataclass(frozen=True, slots=True)
class ObjectField:
    """A field of an API's object. `type` is the API's own name for its type."""

    name: str
    type: str
    nullable: bool = True
    key: bool = False


class Describe(ApiStep):
    """Browses an API's schema. Outputs `{objects}`, or `{fields}` if the step has an `object`."""

    _base_spec = replace(
        READ_SPEC,
        fields={
            "object": Field.template(
                "The object to describe. If omitted, the result lists all objects.", required=False
            )
        },
    )

    @abstractmethod
    async def objects(self, client: Any, call: CallContext) -> Sequence[str]:
        """Return the names of the API's objects."""

    @abstractmethod
    async def fields(self, client: Any, name: str, call: CallContext) -> Sequence[ObjectField]:
        """Return the fields of an object. `name` is untrusted."""

    def prepare(self, document: Document, context: StepContext) -> Request:
        """Evaluate `object`."""
        template = self.config.optional_template("object")
        if template is None:
            return Request("describe all objects", {})
        name = template.text(document, context.names)
        return Request(f"describe {name}", {"object": name})

    async def perform(self, client: JsonApi, request: Request, call: CallContext) -> Reply:
        """Read the description."""
        if "object" not in request.body:
            return Reply(({"objects": list(await self.objects(client, call))},), request.target)
        fields = await self.fields(client, request.body["object"], call)
        return Reply(({"fields": [asdict(field) for field in fields]},), request.target)
