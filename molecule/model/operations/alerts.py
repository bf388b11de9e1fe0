"""Operations on alerts and notifications."""

from typing import Annotated, NotRequired

from molecule.model.operations.declaration.base import (
    ActionOperation,
    NoArguments,
    ReadOperation,
    ReasonArguments,
)
from molecule.model.operations.declaration.parameters import (
    ENVIRONMENT,
    FRESH,
    PAGE,
    Parameter,
)
from molecule.model.operations.declaration.placement import (
    OPERATE,
    WORKER_REPLY,
    Relayed,
)
from molecule.model.operations.declaration.routes import JsonBody, Route, Segment
from molecule.model.operations.declaration.scopes import Scope
from molecule.model.responses.alerts import AlertPage, AlertShape, SharedLabels, TakenShape
from molecule.model.responses.notification_routes import RoutePage, RouteShape
from molecule.model.responses.sensitivity import (
    METADATA,
    FilteredAs,
    Metadata,
)
from molecule.model.schemas.alerts import (
    AcknowledgeBody,
    SilenceBody,
    SilencedShape,
    TestBody,
    TestedShape,
)
from molecule.model.schemas.design.live_results import TestedPage


class SilenceArguments(ReasonArguments):
    """The duration of a silence, and the labels that an alert must have to match it."""

    for_ms: Metadata[int]
    labels: NotRequired[Annotated[dict[str, str], FilteredAs(SharedLabels)]]


class AlertTestArguments(ReasonArguments, total=False):
    """The severity of a test alert."""

    severity: Metadata[str]


LIST_ALERTS = ReadOperation(
    "alerts",
    permission="alert.list",
    scope=Scope.FILTERED,
    response=AlertPage,
    runs=Relayed(follows_environment=False, opt_in=None),
    query=(
        Parameter("all", "If `true`, include resolved alerts.", "flag", sensitivity=METADATA),
        FRESH,
    ),
    route=Route("GET /alerts", "List the firing alerts and the active silences."),
)
GET_ALERT = ReadOperation(
    "alert",
    permission="alert.read",
    scope=Scope.ALERT,
    response=AlertShape,
    runs=Relayed(follows_environment=False, opt_in=None),
    query=(FRESH,),
    route=Route(
        "GET /alerts/{name}",
        "Get an alert, including the recommended first action.",
        segments=(Segment("name", 64, doc="Id or name of the alert."),),
    ),
)
LIST_NOTIFICATION_ROUTES = ReadOperation(
    "routes",
    whole_list=True,
    permission="route.list",
    scope=Scope.FILTERED,
    response=RoutePage,
    runs=OPERATE,
    query=(ENVIRONMENT, *PAGE),
    route=Route(
        "GET /routes",
        "List the notification routes and the alerts that each receives.",
    ),
)
GET_NOTIFICATION_ROUTE = ReadOperation(
    "route",
    permission="route.read",
    scope=Scope.ENVIRONMENT,
    response=RouteShape,
    runs=OPERATE,
    query=(FRESH,),
    route=Route(
        "GET /routes/{environment}/{route}",
        "Get a notification route, including when it last sent a still-active notification.",
        segments=(Segment("environment", 128),),
    ),
)
ACKNOWLEDGE_ALERT = ActionOperation(
    "alert_acknowledge",
    ReasonArguments,
    idempotent=True,
    permission="alert.acknowledge",
    scope=Scope.ALERT,
    response=TakenShape,
    runs=Relayed(follows_environment=False, opt_in=None),
    route=Route(
        "POST /alerts/{name}/acknowledge",
        "Acknowledge an alert, which stops repeat notifications while it keeps firing.",
        name="acknowledge",
        body=AcknowledgeBody,
        segments=(Segment("name", 64, doc="Id or name of the alert."),),
    ),
)
# A retry would create a second silence. The same applies to test alerts.
SILENCE_ALERTS = ActionOperation(
    "alert_silence",
    SilenceArguments,
    idempotent=False,
    permission="alert.silence",
    response=SilencedShape,
    runs=Relayed(follows_environment=False, opt_in="operate"),
    route=Route(
        "POST /alerts/{name}/silence",
        "Silence notifications for alerts with this name for a time. The name `*` matches all.",
        name="silence",
        body=SilenceBody,
        segments=(Segment("name", 64, doc="Id or name of the alert."),),
        client_name="SILENCE_ALERT",
    ),
)
END_SILENCE = ActionOperation(
    "alert_unsilence",
    NoArguments,
    idempotent=False,
    permission="alert.unsilence",
    response=SilencedShape,
    runs=Relayed(follows_environment=False, opt_in="operate"),
    route=Route(
        "DELETE /alerts/silences/{silence_id}",
        "Remove a silence. Notifications are sent for alerts that are still firing.",
        name="unsilence",
        segments=(Segment("silence_id", 64, doc="Id of the silence."),),
    ),
)
TEST_ALERT = ActionOperation(
    "alert_test",
    AlertTestArguments,
    idempotent=False,
    permission="alert.test",
    response=TestedShape,
    runs=Relayed(follows_environment=False, opt_in="operate"),
    route=Route(
        "POST /alerts/test",
        "Fire a test alert to check that notifications are delivered.",
        name="test",
        body=TestBody,
    ),
)
TEST_NOTIFICATION_ROUTE = ActionOperation(
    "test_route",
    NoArguments,
    idempotent=False,
    permission="route.test",
    scope=Scope.ENVIRONMENT,
    response=TestedPage,
    runs=Relayed(follows_environment=True, opt_in="operate", within_s=WORKER_REPLY),
    route=Route(
        "POST /routes/{environment}/{route}/test",
        "Send a test notification through a route. Returns a result for each node that tried.",
        body=JsonBody("EmptyBody"),
        segments=(Segment("environment", 128),),
    ),
)
