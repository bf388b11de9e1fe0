"""The `molecule top` command: a live terminal dashboard of the cluster.

`top_rendering.py` renders each frame. Nodes are polled at most once per second.
"""

import sys
from typing import Annotated, Final

from cyclopts import Parameter

from molecule.cli.client import cluster_snapshot, output
from molecule.cli.client.api_client import ClusterClient
from molecule.cli.client.cluster_snapshot import ClusterSnapshot
from molecule.cli.client.failures import ExitCode, Failure
from molecule.cli.client.options import SHARED, CommonOptions, parse_duration_ms
from molecule.cli.client.polling import pause
from molecule.cli.diagnostics import top_rendering
from molecule.client import routes

_NODE_PATHS: Final = (routes.READINESS_PATH, routes.METRICS_PATH)
_ROUTES: Final = (
    routes.LIST_TRIGGERS,
    routes.LIST_CONNECTIONS,
    routes.GET_RETENTION,
    routes.LIST_ALERTS,
)
_INTERVAL_MIN_MS: Final = 1_000
_PIPE_WIDTH: Final = 140


def top(
    *,
    once: Annotated[bool, Parameter(help="Print one frame and exit.")] = False,
    every: Annotated[str, Parameter(help="Refresh interval, at least 1s. Default: 2s.")] = "2s",
    shared: CommonOptions = SHARED,
) -> None:
    """Show a live dashboard of nodes, executions, triggers and connections."""
    pause_s = max(_INTERVAL_MIN_MS, parse_duration_ms(every, "--every")) / 1_000
    if shared.output != "table":
        raise Failure(
            "top supports only table output",
            hint=f"for scripts, use `molecule cluster status -o {shared.output}` or /metrics",
            code=ExitCode.WRONG_USAGE,
        )
    with shared.cluster() as cluster:
        previous = _snapshot(cluster)
        # Rates need two snapshots.
        pause(_INTERVAL_MIN_MS / 1_000)
        current = _snapshot(cluster)
        if once or not sys.stdout.isatty():
            output.console(pipe_width=_PIPE_WIDTH).print(
                top_rendering.render_frame(current, previous)
            )
            return
        _watch(cluster, previous, current, pause_s)


def _watch(
    cluster: ClusterClient, previous: ClusterSnapshot, current: ClusterSnapshot, pause_s: float
) -> None:
    from rich.live import Live

    frame = top_rendering.render_frame(current, previous)
    with Live(frame, console=output.console(), screen=True, auto_refresh=False) as live:
        while True:
            pause(pause_s)
            previous, current = current, _snapshot(cluster)
            live.update(top_rendering.render_frame(current, previous), refresh=True)


def _snapshot(cluster: ClusterClient) -> ClusterSnapshot:
    return cluster_snapshot.probe(cluster, [route.path() for route in _ROUTES], _NODE_PATHS)
