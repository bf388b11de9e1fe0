"""The design API of one node, whose worker really parses and runs the files."""

from functools import cached_property

import pytest

from molecule.access.policy import ADMIN
from molecule.model.operations.declaration.base import ActionOperation, ReadOperation
from molecule.node.operation_handlers import find_handlers
from molecule.node.wiring.design import build_design_handlers
from tests.adapters.node.access.callers import Api
from tests.adapters.node.deployment_site import Site
from tests.adapters.node.gateway_fixture import GatewayFixture


class DesignApi:
    """A client for the REST API that checks the status of each response."""

    def __init__(self, gateway: GatewayFixture, ask_worker=None) -> None:
        self.node = node = gateway.node
        self.site = site = Site(node)
        owners = build_design_handlers(
            state=lambda: node.state,
            ask_worker=ask_worker or site.ask_worker,
            sources=site.sources,
            deployed=site.deployed,
            records=site.records,
            store=node.store,
            payloads=node.payloads,
            forwarder=node.forwarder,
            limits=node.limits,
        )
        owners += site.tenants.handlers
        gateway.service._queries.handlers |= find_handlers(ReadOperation, (*owners, site.sources))
        gateway.service._actions.handlers |= find_handlers(ActionOperation, owners)
        self._gateway = gateway

    @cached_property
    def _api(self) -> Api:
        return Api(self._gateway)

    async def __call__(self, request, body=None, *, actor=ADMIN, status=200, model=None):
        """Send a request such as `POST lint`. With `model`, validate the response against it."""
        method, path = request.split()
        response = await self._api.request(actor, method, f"/api/v1/{path}", body)
        assert response.status_code == status, response.text
        if model is not None:
            model.model_validate_json(response.content)
        return response.json()


@pytest.fixture
def api(gateway: GatewayFixture) -> DesignApi:
    return DesignApi(gateway)
