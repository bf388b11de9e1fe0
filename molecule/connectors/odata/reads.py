"""The `odata.query` and `odata.get` operations."""

from collections.abc import Mapping
from dataclasses import asdict, replace
from http import HTTPStatus
from typing import Any, Final

from molecule.component.capabilities import Capabilities
from molecule.component.config import Config
from molecule.component.contract import CallContext, Reply, Request, StepContext
from molecule.component.data_flow import READS_MANY, READS_ONE, Extent
from molecule.component.registry import operation
from molecule.component.spec import Example, Field, Spec
from molecule.connector_base.http.lists.changing.boundaries import Boundaries
from molecule.connector_base.http.lists.completeness import (
    Page,
    Progress,
    Rules,
    fingerprints,
)
from molecule.connector_base.http.lists.evidence import count_of
from molecule.connector_base.http.paginate import relative_path
from molecule.connector_base.http.parameters import joined_values
from molecule.connectors.odata import urls
from molecule.connectors.odata.client import OData
from molecule.connectors.odata.next_links import BYTES_MAX, PAGES_MAX, LinkFollower
from molecule.connectors.odata.resource import (
    COMMON_FIELDS,
    ERRORS,
    KEY_DOC,
    READ_FAILOVER,
    Resource,
)
from molecule.connectors.odata.responses import read_page, read_result
from molecule.connectors.odata.values import Types, decimal_types, from_wire
from molecule.expression.names import Names
from molecule.expression.template import Template
from molecule.model.codec import lossless_json
from molecule.model.document import Document
from molecule.model.effect import Effect, ErrorClass
from molecule.model.errors import InvalidConfig, StepError
from molecule.model.types.field_types import nest

_RULES: Final = Rules(
    next_advice="the service returns the same next link again, so narrow the query",
    total_advice="read it again if entities were deleted meanwhile, or else narrow the query, or "
    "set `top` to read a part",
)


@operation(
    "odata.query",
    Spec(
        title="Query entities",
        search_terms=("search",),
        summary="Query an entity set, following the service's pages, and output each entity.",
        fields={
            "entity_set": urls.ENTITY_SET,
            "filter": Field.template(
                "Condition in OData syntax (`$filter`), such as `City eq ${city}`. Each `${...}` "
                "becomes one quoted literal, so a value cannot change the condition.",
                required=False,
            ),
            **urls.SHAPE_FIELDS,
            "order_by": Field.texts(
                "Sort order (`$orderby`), such as `CreationDate desc`.", required=False
            ),
            "top": replace(
                Field.integer("Maximum number of entities (`$top`).", maximum=10**9), required=False
            ),
            "options": Field.template(
                "Other query options, such as `$skip`, `$search` or `$apply`. Their values are "
                "percent-encoded but not quoted.",
                default={},
            ),
            "key": Field.template("With `navigation`: key of the parent entity.", required=False),
            "navigation": Field.text(
                "Navigation property of the entity `key` whose entities are queried.",
                required=False,
            ),
            "page_size": replace(
                Field.integer("Page size to ask the service for.", minimum=1, maximum=100_000),
                required=False,
            ),
            "pages_max": Field.integer(
                "Fail if the result, or an expanded collection, has more than this many pages.",
                default=PAGES_MAX,
                minimum=1,
                maximum=10_000,
            ),
            **COMMON_FIELDS,
        },
        effect=None,
        connection=True,
        reads_outside=True,
        reads_current=True,
        errors=(
            f"{ERRORS} limit: more than `pages_max` pages, or 64 MB with `output: into`. "
            "permanent: the next page is "
            "outside `base_url`. `timeout`, `retry` and `rate` apply to each page."
        ),
        across_failover="The step continues after the last page that was checkpointed.",
        example=Example(
            config="""
                type: odata.query
                connection: erp
                entity_set: A_SalesOrder
                filter: SoldToParty eq ${customer}
            """,
            given=({"customer": "17"},),
            gives=(
                (
                    "query A_SalesOrder",
                    {"headers": {}, "options": {}, "filter": ["SoldToParty eq ", {"value": "17"}]},
                ),
            ),
        ),
    ),
)
class ODataQuery(Capabilities, standard=True):
    """Fetches one page per call. Inside `verify`, it outputs one `{count, value}` document."""

    data_flow = READS_MANY
    effect = Effect.PURE
    default_output = "replace"
    _key_names: tuple[str, ...] = ()
    """The properties that identify an entity, if they are declared."""

    def __init__(self, config: Config) -> None:
        self.resource = Resource(config)
        self._filter = config.optional_template("filter")
        self._options = config.template("options")
        self._navigation = urls.read_name(config, "navigation")
        self._pages_max = config.integer("pages_max")
        self._in_verify = config.in_verify
        self._fixed_options = urls.read_shape(config)
        if config.texts("order_by"):
            self._fixed_options["$orderby"] = ",".join(config.texts("order_by"))
        if config.has("top"):
            self._fixed_options["$top"] = str(config.integer("top"))
        self._prefer = {}
        if config.has("page_size"):
            self._prefer["Prefer"] = f"odata.maxpagesize={config.integer('page_size')}"
        if config.has("key") != bool(self._navigation):
            raise InvalidConfig("key and navigation: set both or neither")
        if isinstance(self._options.shape, dict) and "$filter" in self._options.shape:
            raise InvalidConfig("options.$filter: use `filter`, which quotes its values")

    def prepare(self, document: Document, context: StepContext) -> Request:
        """Build the request for the first page."""
        condition, further = self._filters_for(document, context.names)
        parts = urls.filter_parts(condition, document, context.names) if condition else []
        urls.format_filter(parts, self.resource.types, 4)  # Rejects values of the wrong type.
        options = {**self._fixed_options, **joined_values(further, document, context.names)}
        return self.resource.prepare("query", document, context, options=options, filter=parts)

    def _filters_for(self, _document: Document, _names: Names) -> tuple[Template | None, Template]:
        """Return the `filter` and the `options` that apply to a document."""
        return self._filter, self._options

    async def perform(self, client: OData, request: Request, call: CallContext) -> Reply:
        """Return the entities of one page, and the request for the next page if there is one."""
        reply, _ = await self._read_page(client, request, call)
        return reply

    async def _read_page(
        self, client: OData, request: Request, call: CallContext
    ) -> tuple[Reply, Mapping[str, str]]:
        """Return the reply for one page, and the headers of its response."""
        state = request.body
        path = state.get("next") or self._first_path(state, client.version)
        headers, types = {**self._prefer, **state["headers"]}, self.resource.types
        counts = {"pages": state.get("pages", 0), "items": state.get("count", 0)}
        progress = Progress.restore(state.get("progress", {}) | counts)
        boundaries = Boundaries.restore(state.get("boundaries"))
        try:
            body, received = await client.read(path, call, headers)
        except StepError as error:
            if not (boundaries and boundaries.recovers_from(error)):
                raise
            return self._reply(
                request, [], progress, boundaries.request(), boundaries, call=call
            ), {}
        page = read_page(body, client.version)
        entities = from_wire(page.entities, client.version, types)
        await LinkFollower(client, call, headers, types, self._pages_max).complete(entities, path)
        if boundaries and boundaries.is_rereading:
            entities, continues = boundaries.reread(entities)
            progress.note_found(len(entities))
            following = boundaries.request() if continues else None
            return self._reply(
                request, entities, progress, following, boundaries, call=call
            ), received
        link = page.next_link and relative_path(client.base_url, path, page.next_link)
        following = {"path": link} if link else None
        facts = Page(
            size=len(entities),
            has_next=bool(link),
            links_to_itself=link == path,
            # A total proves nothing unless the query's `$skip` and `$top` are known.
            total=page.total if "options" in state else None,
        )
        # An overlap would count towards `$top`, which asks for only a part anyway.
        may_overlap = not (self._in_verify or call.is_once or "$top" in state.get("options", ()))
        if "next" not in state and may_overlap:
            boundaries = Boundaries.of(
                {"path": path},
                following,
                entities,
                facts,
                key=self._key_names,
                keeps_versions=self.data_flow.extent is Extent.CHANGES,
            )
        entities, following = self._advance(
            state, entities, facts, following, progress=progress, boundaries=boundaries
        )
        return self._reply(request, entities, progress, following, boundaries, call=call), received

    def _advance(
        self,
        state: Mapping[str, Any],
        entities: list[Any],
        facts: Page,
        following: dict[str, Any] | None,
        *,
        progress: Progress,
        boundaries: Boundaries | None,
    ) -> tuple[list[Any], dict[str, Any] | None]:
        """Return the new entities of a page, and the `path` to request next if there is one."""
        if boundaries:
            if (aligned := boundaries.align(entities, facts, following, progress)) is None:
                return [], boundaries.request()
            entities, facts = aligned
        skip, top = (count_of(state.get("options", {}).get(name)) for name in ("$skip", "$top"))
        facts = replace(facts, size=len(entities), keys=fingerprints(entities))
        verdict = progress.advance(facts, replace(_RULES, start=skip or 0, limit=top))
        verdict.check()
        is_answered = self._in_verify and entities
        if verdict.continues and not is_answered and progress.whole_pages(facts) >= self._pages_max:
            limit = f"{self._pages_max} pages; narrow the query or raise pages_max"
            raise _limit_error(limit, "pages_max")
        entities = entities[verdict.repeats :]
        if not (boundaries and boundaries.is_positional):
            return entities, following if verdict.continues else None
        entities = boundaries.admit(entities, progress)
        continues = verdict.continues or boundaries.needs_rereads()
        return entities, boundaries.request() if continues else None

    def _reply(
        self,
        request: Request,
        entities: list[Any],
        progress: Progress,
        following: dict[str, Any] | None,
        boundaries: Boundaries | None,
        *,
        call: CallContext,
    ) -> Reply:
        state = request.body
        size = state.get("bytes", 0) + len(lossless_json.dumps(entities))
        detail = f"{progress.pages} pages, {progress.count} entities"
        if size > BYTES_MAX and not call.takes_long_lists:
            raise _limit_error(f"{BYTES_MAX} bytes; narrow the query", "response_bytes_max")
        if self._in_verify and (entities or following is None):
            return _counted(progress.count, entities, self.resource.types, detail)
        reply = Reply(tuple(entities), detail, types=decimal_types(entities, self.resource.types))
        if following is None:
            return reply
        options = state.get("options", {})
        body = {
            "headers": state["headers"],
            "next": following["path"],
            "options": {x: options[x] for x in ("$skip", "$top", "$select") if x in options},
            "progress": asdict(progress),
            "boundaries": boundaries and boundaries.state(),
            "pages": progress.pages,
            "count": progress.items,
            "bytes": size,
        }
        return replace(reply, next_request=Request(request.target, body))

    def _first_path(self, state: dict[str, Any], version: int) -> str:
        path = self.resource.path(state, version)
        if self._navigation:
            path = f"{path}/{self._navigation}"
        options = dict(state["options"])
        if state["filter"]:
            options["$filter"] = urls.format_filter(state["filter"], self.resource.types, version)
        return urls.with_options(path, options)


@operation(
    "odata.get",
    Spec(
        title="Read an entity",
        summary="Read one entity by its key.",
        fields={
            "entity_set": urls.ENTITY_SET,
            "key": Field.template(KEY_DOC),
            **urls.SHAPE_FIELDS,
            "optional": Field.boolean("Output null instead of failing if there is no such entity."),
            **COMMON_FIELDS,
        },
        effect=None,
        connection=True,
        reads_outside=True,
        reads_current=True,
        errors=ERRORS,
        across_failover=READ_FAILOVER,
        example=Example(
            config="{type: odata.get, connection: erp, entity_set: A_Product, key: '${sku}'}",
            given=({"sku": "TG11"},),
            gives=(("get A_Product('TG11')", {"headers": {}, "key": "TG11"}),),
        ),
    ),
)
class ODataGet(Capabilities, standard=True):
    """Reads one entity. Inside `verify`, it outputs `{count, value}` like `odata.query`."""

    data_flow = READS_ONE
    effect = Effect.PURE
    default_output = "replace"

    def __init__(self, config: Config) -> None:
        self.resource = Resource(config)
        self._options = urls.read_shape(config)
        self._in_verify = config.in_verify
        self._is_optional = config.boolean("optional") or config.in_verify

    def prepare(self, document: Document, context: StepContext) -> Request:
        """Evaluate the key."""
        return self.resource.prepare("get", document, context)

    async def perform(self, client: OData, request: Request, call: CallContext) -> Reply:
        """Return the entity."""
        path = urls.with_options(self.resource.path(request.body, client.version), self._options)
        try:
            body, headers = await client.read(path, call, request.body["headers"])
            found = [read_result(body, headers, client.version, self.resource.types)]
        except StepError as error:
            if not self._is_optional or error.facts.get("status") != HTTPStatus.NOT_FOUND:
                raise
            found = []
        follower = LinkFollower(client, call, request.body["headers"], self.resource.types)
        await follower.complete(found, path)
        detail = f"GET {path}: {'found' if found else 'not found'}"
        if self._in_verify:
            return _counted(len(found), found, self.resource.types, detail)
        types = decimal_types(found, self.resource.types)
        return Reply((found[0] if found else None,), detail, types=types)


def _counted(count: int, entities: list[Any], edm_types: Types, detail: str) -> Reply:
    """Return the result for `verify`, which needs a document even if nothing matches."""
    types = {"value": nest(own)} if (own := decimal_types(entities, edm_types)) else {}
    return Reply(({"count": count, "value": entities},), detail, types=types)


def _limit_error(limit: str, code: str) -> StepError:
    message = f"the result has more than {limit}"
    return StepError(message, error_class=ErrorClass.LIMIT, error_code=code)
