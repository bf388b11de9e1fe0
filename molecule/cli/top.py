"""The `molecule top` command: a live terminal dashboard of the cluster.

`top_frame.py` renders each frame. Nodes are polled at most once per second.
"""

import sys
from typing import Annotated, Final

from cyclopts import Parameter

from molecule.cli import looking, output, top_frame
from molecule.cli.calls import Cluster
from molecule.cli.failures import ExitCode, Failure
from molecule.cli.looking import Seen
from molecule.cli.options import SHARED, Shared, milliseconds
from molecule.cli.waiting import pause

_OF_NODE: Final = ("/readyz", "/metrics")
_LISTS: Final = ("triggers", "connections", "retention", "alerts")
_LEAST_MS: Final = 1_000
_PIPE_WIDTH: Final = 140


def top(
    *,
    once: Annotated[bool, Parameter(help="Print one frame and exit.")] = False,
    every: Annotated[str, Parameter(help="Refresh interval, at least 1s. Default: 2s.")] = "2s",
    shared: Shared = SHARED,
) -> None:
    """Show a live dashboard of nodes, executions, triggers and connections."""
    pause_s = max(_LEAST_MS, milliseconds(every, "--every")) / 1_000
    if shared.output != "table":
        raise Failure(
            "top supports only table output",
            then=f"for scripts, use `molecule cluster status -o {shared.output}` or /metrics",
            code=ExitCode.WRONG_USAGE,
        )
    with shared.cluster() as cluster:
        before = _look(cluster)
        # Rates need two snapshots.
        pause(_LEAST_MS / 1_000)
        seen = _look(cluster)
        if once or not sys.stdout.isatty():
            output.console(pipe_width=_PIPE_WIDTH).print(top_frame.frame(seen, before))
            return
        _watch(cluster, before, seen, pause_s)


def _watch(cluster: Cluster, before: Seen, seen: Seen, pause_s: float) -> None:
    from rich.live import Live

    frame = top_frame.frame(seen, before)
    with Live(frame, console=output.console(), screen=True, auto_refresh=False) as live:
        while True:
            pause(pause_s)
            before, seen = seen, _look(cluster)
            live.update(top_frame.frame(seen, before), refresh=True)


def _look(cluster: Cluster) -> Seen:
    return looking.look(cluster, _LISTS, _OF_NODE)
