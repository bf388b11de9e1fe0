"""A site applies its own rules to a relayed request, whatever the hub claims."""

from types import SimpleNamespace

import pytest

from molecule.cluster.state.records.listener import Listener
from molecule.config import Limits
from molecule.hybrid.listeners.link_capacity import LinkShare
from molecule.hybrid.listeners.site_listeners import SiteListeners
from molecule.hybrid.local_api import LocalApi
from molecule.hybrid.residency import Residency
from molecule.model.errors import Forbidden, NotFound, Unauthenticated
from molecule.model.hybrid.listeners import ListenerCall, RoutesQuery
from molecule.model.hybrid.relay import RelayedCaller, RelayedRight
from molecule.model.settings.hybrid_settings import SiteSettings
from molecule.wire.v1 import door_pb2 as d

ALLOWED = SiteSettings(listeners=("prod/*",))


class Site:
    """A site with the listener `prod/orders`, for which every signature is wrong."""

    def __init__(self, auth="none", *, via_hub=True, settings=ALLOWED):
        listener = Listener("POST", "/orders", "result", auth, 1000, 1000, False, via_hub=via_hub)
        active = SimpleNamespace(environment="prod", process="orders", version="v", trigger_on=True)
        state = SimpleNamespace(
            deployments={("prod", "orders"): active},
            versions={("orders", "v"): SimpleNamespace(listener=listener)},
            runs_here=lambda _, _process: True,
        )
        self.api, self.actors = LocalApi(), []
        self.api.service = self
        context = SimpleNamespace(
            state=lambda: state,
            residency=Residency(settings),
            api=self.api,
            config=SimpleNamespace(limits=Limits()),
        )
        self.listeners = SiteListeners(context, LinkShare({}))

    async def submit(self, request, _left_s):
        self.actors.append(await self.api.authenticate(request.credentials))
        return d.SubmitReply(results=[{"execution": "e"}])

    async def act(self, _request):
        raise Unauthenticated("the signature is wrong")

    async def call(self, auth, caller=None):
        routes = await self.listeners.routes("hub", RoutesQuery())
        request = d.SubmitRequest(
            environment="prod",
            process="orders",
            listener="POST /orders",
            admitted=auth,
            credentials={"certificate": "shop" if auth == "mtls" else ""},
            submissions=[{"idempotency_key": "k"}],
        )
        message = ListenerCall(
            site="east",
            caller=caller,
            within_ms=1000,
            routes_digest=routes.digest,
            body=request.SerializeToString(),
        )
        await self.listeners.call("hub", message)


def caller(environment):
    right = RelayedRight(permissions=("*",), environment=environment, process="*")
    return RelayedCaller(subject="user:anna", rights=(right,))


@pytest.mark.parametrize(
    ("site", "auth", "sent_caller", "error"),
    [
        (Site(via_hub=False), "none", None, NotFound),
        (Site(settings=SiteSettings()), "none", None, Forbidden),
        (Site(settings=SiteSettings(listeners=("*",), environments=())), "none", None, NotFound),
        (Site("hmac"), "hmac", caller("*"), Unauthenticated),
        (Site("hmac"), "none", None, NotFound),
        (Site("token"), "token", None, Unauthenticated),
        (Site("token"), "token", caller("dev"), Forbidden),
    ],
)
async def test_a_refused_request_is_not_submitted(site, auth, sent_caller, error):
    with pytest.raises(error):
        await site.call(auth, sent_caller)
    assert site.actors == []


@pytest.mark.parametrize("auth", ["token", "oidc", "mtls"])
async def test_an_identified_caller_submits_under_its_name_at_the_hub(auth):
    site = Site(auth)
    await site.call(auth, caller("prod"))
    assert [actor.subject for actor in site.actors] == ["hub:user:anna"]


async def test_a_listener_without_the_opt_in_is_not_listed():
    assert (await Site(via_hub=False).listeners.routes("hub", RoutesQuery())).items == ()
