"""A builder for node configurations with telemetry settings."""

from typing import Any

from molecule.config import NodeConfig
from molecule.model.settings.telemetry_settings import TelemetrySettings


def a_config(node: str = "n1", **settings: Any) -> NodeConfig:
    """Return a node configuration with these `telemetry` settings."""
    return NodeConfig(
        id=node,
        data="d",
        tls={"ca": "a", "certificate": "b", "key": "c"},
        admin_token_file="t",
        telemetry=TelemetrySettings(**settings),
    )
