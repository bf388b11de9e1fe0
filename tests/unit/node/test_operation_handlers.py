"""Every operation has one handler on the node, which catches up the replica as it must."""

from collections.abc import Mapping
from pathlib import Path
from unittest.mock import MagicMock

import pytest

from molecule.config import Limits
from molecule.model.operations.administration.nodes import LIST_NODES
from molecule.model.operations.catalog import all_operations
from molecule.model.operations.declaration.base import ActionOperation, Operation, ReadOperation
from molecule.node.network.handlers import NetworkHandlers
from molecule.node.operation_handlers import CatchUp, View, find_handlers, handles_read
from molecule.node.retention.operator_api import RetentionApi
from molecule.node.retention.scrub_api import ScrubApi
from molecule.node.services.gateway_service import GatewayService
from molecule.node.standby.operator_api import StandbyApi
from molecule.node.standby.promotion import StandbyPromoter
from molecule.node.standby.protection_api import ProtectionApi
from molecule.node.volatile.dry_runs import DryRuns
from molecule.node.wiring.gateway_service import build_gateway_service


def wire_names(kind: type[Operation]) -> set[str]:
    return {each.name for each in all_operations() if isinstance(each, kind) and not each.internal}


@pytest.fixture
def service(tmp_path: Path) -> GatewayService:
    """The gateway service as a node wires it, over mock components."""
    (tmp_path / "admin").write_text("0" * 64)
    deps = MagicMock()
    deps.config.admin_token_file = str(tmp_path / "admin")
    deps.config.master_key = ""
    deps.config.ldap = deps.config.audit_stream = None
    deps.standby = object.__new__(StandbyApi)
    deps.promoter = object.__new__(StandbyPromoter)
    deps.protection = object.__new__(ProtectionApi)
    deps.scrubs = object.__new__(ScrubApi)
    deps.config.limits = Limits()
    deps.network.handlers = object.__new__(NetworkHandlers)
    deps.retention = object.__new__(RetentionApi)
    deps.volatile.build_dry_runs.return_value = object.__new__(DryRuns)
    return build_gateway_service(deps)


def test_every_operation_has_a_handler(service: GatewayService) -> None:
    # The service makes the account of what needs attention from other reads.
    assert {*service._queries.handlers, "attention"} == wire_names(ReadOperation)
    assert set(service._actions.handlers) == wire_names(ActionOperation)


def test_the_actions_that_need_no_current_replica(service: GatewayService) -> None:
    def names(catch_up: CatchUp) -> set[str]:
        handlers = service._actions.handlers
        return {name for name, handler in handlers.items() if handler.catch_up is catch_up}

    assert names(CatchUp.IF_POSSIBLE) == {
        "pause",
        "freeze",
        "stop",
        "resume",
        "settle_key",
        "log_level",
    }
    assert names(CatchUp.SKIP) == {
        *("cancel", "release", "fail", "steer", "table_put", "table_delete", "signal"),
        *("token", "admit_node", "authority", "transfer", "promote_standby"),
        *("lint", "evaluate", "preview_file", "preview_schedule", "run_draft", "test_draft"),
        *("list_imported", "import_connector", "import_boomi", "describe_schemas", "import_schema"),
        *("add_application", "render_template"),
    }


def test_two_handlers_for_one_operation_are_rejected() -> None:
    class Nodes:
        @handles_read(LIST_NODES)
        async def page(self, _name: str, _query: Mapping[str, str]) -> View:
            return {}

    assert set(find_handlers(ReadOperation, [Nodes()])) == {"nodes"}
    assert find_handlers(ActionOperation, [Nodes()]) == {}
    with pytest.raises(ValueError, match="the operation nodes has two handlers"):
        find_handlers(ReadOperation, [Nodes(), Nodes()])
