"""The `http.listen` trigger: start an execution for each HTTPS request, on any node."""

import re
from collections.abc import Mapping, Sequence
from typing import TYPE_CHECKING, Any, Final

from molecule.component.capabilities import CoreCapabilities
from molecule.component.config import Config
from molecule.component.data_flow import DataFlow, Extent
from molecule.component.http.listener_protocols import ListenerSettings, ProcessBodies, RawRequest
from molecule.component.http.request_locations import RequestParts
from molecule.component.imported_api import WEBHOOK
from molecule.component.keys import key_lists
from molecule.component.registry import trigger
from molecule.component.spec import Example, Field, Spec
from molecule.component.triggering import TriggerContext
from molecule.config import Limits
from molecule.connectors.http.listener import caller_auth, rate_limit
from molecule.connectors.http.listener.handshakes import Handshake, Ping
from molecule.connectors.http.listener.refusals import refusal
from molecule.expression.names import Names
from molecule.formats.schemas.json_schema import Schema
from molecule.model.document import Document
from molecule.model.errors import InvalidConfig, Unauthenticated
from molecule.model.naming import http_path
from molecule.model.types.shapes import Shape

if TYPE_CHECKING:
    from molecule.connectors.http.listener._declared_api import DeclaredApi

METHODS: Final = ("POST", "GET", "PUT", "PATCH", "DELETE")
_AUTH: Final = ("token", "none", "hmac", "basic", "oidc", "mtls", "shared_token")
_DECLARATIONS: Final = ("parameters", "result", "responses", "record_key", "source_version")
_CHECKED: Final = ("dedup", "schema", "parameters", "record_key", "source_version")
_ORIGIN: Final = re.compile(
    r"\*|[a-z][a-z0-9+.-]{0,30}://([a-z0-9_.-]{1,200}|\[[0-9a-f:]{2,39}\])(:\d{1,5})?"
)
_DEFAULT_LIMITS: Final = Limits()


@trigger(
    "http.listen",
    Spec(
        title="Webhook",
        main_fields=("method", "reply", "result", "auth"),
        category="http",
        icon="webhook",
        search_terms=("endpoint", "api", "listener", "rest", "lookup", "openapi", "cors"),
        summary="Start an execution for each HTTP request to a path under `/in/ENVIRONMENT`.",
        fields={
            "method": Field.choice("HTTP method to accept.", METHODS, default="POST"),
            "path": Field.text("Request path, which may have parameters: `/orders/{order}`."),
            "webhook": WEBHOOK,
            "parameters": Field.any(
                "Types of the path and query parameters by name, such as `{id: integer, limit: "
                "{type: integer, default: 20}}`. A request that does not fit gets a 400."
            ),
            "result": Field.choice(
                "With `reply: result`: `one` responds with the process's only document, or with "
                "404 if it has none. `list` always responds with a list.",
                ("one", "list"),
                required=False,
            ),
            "reply": Field.choice(
                "When to respond: `result` waits for the execution's result, and "
                "`accepted` returns the execution's id immediately. `empty` is like `accepted`, "
                "but responds with 200 or 401 and no body, as some webhook senders require.",
                ("result", "accepted", "empty"),
                default="result",
            ),
            "auth": Field.choice(
                "Caller authentication: `token` (API token), `none`, `hmac` (signed with "
                "the key of `connection`), `basic` (`user` and password), `oidc` (bearer token "
                "of the identity provider), `mtls` (client certificate) or `shared_token` (the key "
                "of `connection`, at `token_in`).",
                _AUTH,
                default="token",
            ),
            **caller_auth.FIELDS,
            "body": Field.choice(
                "`parsed` parses the body by its content type. `raw` makes the unchanged bytes "
                "the document. `both` parses the body and keeps the bytes in `$trigger.body`.",
                ("parsed", "raw", "both"),
                default="parsed",
            ),
            "dedup": Field.expression(
                "Expression for the key by which a resent request is recognised, or `none` to use "
                "only the caller's `Idempotency-Key` header. Required if a step sends or adds "
                "without a key of its own.",
                required=False,
            )
            .as_key()
            .added_in("0.9.0", values=["none"]),
            "dedup_by": Field.choice(
                "With `key`, a request with a known `dedup` key is a resend even if its body "
                "differs. The default, `key_and_body`, refuses that request.",
                ("key_and_body", "key"),
                required=False,
            ),
            "record_key": Field.expression(
                "Expression for the key of the record that an event is about. Steps read it as "
                "`$trigger.record.key`.",
                required=False,
            ).as_key(),
            "source_version": Field.expression(
                "Expression for that record's [version](source-versions.md#webhooks). No write of "
                "an older event replaces that of a newer one. Steps read it as "
                "`$trigger.record.version`.",
                required=False,
            ),
            "schema": Field.schema(
                "Schema that the request body must match. With a named schema, the body may also "
                "be XML, and its values get their types."
            ),
            "responses": Field.schema_map(
                "With `reply: result`: the schema of the response's body by status, such as "
                "`{200: customer}`."
            ),
            "response_format": Field.choice(
                "With `reply: result`: the format of the bodies that `responses` declares.",
                ("json", "xml"),
                default="json",
            ),
            "max_body": Field.integer(
                "Maximum size of the request body in bytes.",
                default=1024 * 1024,
                minimum=1,
                maximum=1024**3,
            ),
            "timeout": Field.duration(
                "With `reply: result`: how long the caller waits for the execution's "
                "result before receiving a 504.",
                default="30s",
            ),
            "rate": rate_limit.FIELD,
            "cors": Field.texts(
                "Origins of the web pages that may call the listener from a browser, such as "
                "`https://shop.example.com`, or `*` for all.",
                required=False,
            ),
            "slashes": Field.choice(
                "Whether path parameters may contain a slash, sent as `%2F`. `auto` allows it in "
                "those that `parameters` declares, unless a step could use the value in a file "
                "path or URL.",
                ("auto", "allow", "refuse"),
                default="auto",
            ),
            "via_hub": Field.boolean(
                "On a site: also accept requests at the hub's `/sites/SITE/in/ENVIRONMENT`. The "
                "site's setting `site.listeners` must allow the process too."
            ),
        },
        may_name="data",
        api_category="http",
        example=Example(config="{type: http.listen, path: '/orders/{order}', reply: accepted}"),
        across_failover=(
            "Every node listens, so the trigger does not move; waiting callers still get "
            "their response."
        ),
    ),
)
class HttpListen(CoreCapabilities, standard=True):
    """Describes the requests that the gateway of every node accepts for this process."""

    data_flow = DataFlow(Extent.WHOLE)
    typed_settings = ("parameters", "responses")
    serves_api = True

    def __init__(self, config: Config) -> None:
        """Validate the configuration. Raises `InvalidConfig` for unsupported settings."""
        path, auth = config.text("path"), config.text("auth")
        path_error = http_path.validation_error(path)
        if path_error:
            raise InvalidConfig(f"path: {path_error}")
        rate = rate_limit.parse_rate(config.anything("rate") if config.has("rate") else None)
        timeout_ms, body_bytes_max = config.duration_ms("timeout"), config.integer("max_body")
        _check_range("timeout", timeout_ms, "ms", "wait_ms_max", config.limits)
        _check_range(
            "max_body", body_bytes_max, " bytes", "submission_body_bytes_max", config.limits
        )
        self._authenticator = caller_auth.build_authenticator(config)
        self._ping = Ping(config)
        has_handshake = config.has("handshake")
        self._handshake = Handshake(config.anything("handshake")) if has_handshake else None
        self._dedup = config.optional_expression("dedup")
        if config.has("dedup_by") and self._dedup is None:
            raise InvalidConfig("dedup_by: needs `dedup`")
        self._schema: Schema | None = config.anything("schema")
        body = config.text("body")
        if body == "raw" and self._schema is not None:
            raise InvalidConfig("schema: cannot check a raw body; use `body: both`")
        self._config = config
        if config.has("record_key"):
            key = config.expression("record_key").source.strip()
            self.event_key = f"$string({key})" if key.startswith("[") else key
        self.api: DeclaredApi | None = None
        is_named = self._schema is not None and bool(self._schema.name)
        if (
            is_named
            or any(map(config.has, _DECLARATIONS))
            or config.text("response_format") == "xml"
        ):
            self.api = _declared_api(config)
        self.listening = ListenerSettings(
            method=config.text("method"),
            path=path,
            reply=config.text("reply"),
            auth=auth,
            timeout_ms=timeout_ms,
            body_bytes_max=body_bytes_max,
            checked=any(map(config.has, _CHECKED)),
            rate_per_ms=rate.per_ms,
            rate_limit=rate.limit,
            rate_each=rate.each,
            body="" if body == "parsed" else body,
            via_hub=config.boolean("via_hub"),
            cors=_read_origins(config.texts("cors")),
            token_in=config.optional_text("token_in") or "",
        )

    @property
    def trigger_shape(self) -> Shape:
        """The shape of `$trigger`."""
        return (self.api or _declared_api(self._config)).trigger_shape

    @property
    def response_shapes(self) -> Mapping[int, Shape]:
        """The shape of each declared response's body, by status."""
        if self.api is None:
            return {}
        return {status: self.api.responses.shape(status) for status in self.api.responses.schemas}

    def openapi(self, process: str, summary: str, bodies: ProcessBodies) -> dict[str, Any]:
        """Describe the listener as an OpenAPI operation."""
        from molecule.connectors.http.listener import _openapi

        return _openapi.describe(
            self._config, process, summary, bodies, converts=self.api is not None
        )

    def check_caller(self, request: RawRequest, keys: Sequence[bytes], *, now_ms: int) -> None:
        """Raise `Unauthenticated` unless the caller has the key that `auth` requires.

        A ping or a handshake raises it too, so that no path can submit one. The gateway finds the
        response in the error's facts.
        """
        if self._authenticator is None:
            return
        handshake = self._handshake
        if handshake is not None and not handshake.authenticates:
            _answer_challenge(handshake, request)
        try:
            self._authenticator.check(request, keys, now_ms=now_ms)
        except Unauthenticated as error:
            if "credentials_missing" in error.facts and self._ping.matches(request.body):
                message = "a ping starts no execution"
                raise Unauthenticated(message, credentials_missing=True, ping=True) from None
            raise
        if handshake is not None and handshake.authenticates:
            _answer_challenge(handshake, request)

    def admit(self, document: Document, names: Names) -> str:
        """Validate the body and return the idempotency key from `dedup`, or "" if it is not set.

        Raises `StepError` (class `data`) if the request is rejected.
        """
        schema = self._schema if self.api is None else None  # Otherwise `api` has read the body.
        if schema is not None and (first := schema.first_error(document.value)):
            faults = "; ".join(schema.validation_errors(document.value))
            raise refusal("body", *first, message=f"the body does not match the schema: {faults}")
        return key_lists.text(self._dedup, document, names) if self._dedup is not None else ""

    async def run(self, context: TriggerContext) -> None:
        """Do nothing, because the gateways do the listening."""


def _answer_challenge(handshake: Handshake, request: RawRequest) -> None:
    if (answer := handshake.answer(RequestParts(request))) is not None:
        raise Unauthenticated("a handshake starts no execution", ping=True, answer=answer)


def _declared_api(config: Config) -> "DeclaredApi":
    from molecule.connectors.http.listener._declared_api import DeclaredApi

    return DeclaredApi(config)


def _read_origins(listed: Sequence[str]) -> tuple[str, ...]:
    """Return the origins as browsers send them. Raises `InvalidConfig`."""
    if len(listed) > http_path.ORIGINS_MAX:
        raise InvalidConfig(f"cors: can list at most {http_path.ORIGINS_MAX} origins")
    origins = []
    for text in listed:
        origin = text.lower().removesuffix("/")
        if not _ORIGIN.fullmatch(origin):
            raise InvalidConfig(
                f"cors: {text} is not an origin; write a scheme and a whole host name without a "
                "path, such as https://shop.example.com, or * for all origins"
            )
        origins.append(origin.removesuffix(":443" if origin.startswith("https:") else ":80"))
    return tuple(origins)


def _check_range(field: str, value: int, unit: str, limit: str, limits: Limits) -> None:
    # Gateways apply a lowered limit to each request. Applying it here too would stop the processes
    # that are already deployed.
    allowed = max(getattr(limits, limit), getattr(_DEFAULT_LIMITS, limit))
    if not 0 < value <= allowed:
        raise InvalidConfig(f"{field}: must be from 1 to {allowed}{unit} (the limit {limit})")
