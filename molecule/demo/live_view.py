"""Render the demo's live display of nodes, leader, progress and failovers."""

import contextlib
from collections.abc import Sequence
from dataclasses import dataclass, field
from typing import Self

from rich.console import Console, Group
from rich.live import Live
from rich.progress_bar import ProgressBar
from rich.table import Table
from rich.text import Text

from molecule.demo.fault_plan import ClusterView


@dataclass(frozen=True, slots=True)
class Frame:
    """One frame of the display: the latest cluster state and the messages so far."""

    work: int
    seconds: float
    cluster: ClusterView | None
    messages: Sequence[str] = field(default_factory=tuple)


def render(frame: Frame) -> Group:
    """Convert a frame into a Rich renderable."""
    table = Table(box=None, pad_edge=False)
    for column in ("node", "role", "state"):
        table.add_column(column)
    table.add_column("in flight", justify="right")
    view = frame.cluster
    for node in view.nodes if view else ():
        role = "leader" if view and node.id == view.leader else "follower"
        state = Text("ready", "green") if node.is_ready else Text("down", "bold red")
        table.add_row(node.id, role, state, str(node.in_flight))
    ended = view.ended if view else 0
    rate = ended / frame.seconds if frame.seconds else 0
    progress = Text(
        f"{ended:,} of {frame.work:,} executions, {rate:,.0f} per second, {frame.seconds:.0f} s"
    )
    bar = ProgressBar(total=frame.work, completed=min(ended, frame.work), width=60)
    return Group(table, Text(), bar, progress, *(Text(line, "dim") for line in frame.messages[-8:]))


class LiveView:
    """Displays the demo: redrawn in place on a terminal, otherwise as plain message lines.

    Write errors are ignored, so that cleanup still runs after the terminal is closed.
    """

    def __init__(self, *, plain: bool, console: Console | None = None) -> None:
        self._console = console or Console(stderr=True)
        self._is_live = not plain and self._console.is_terminal
        self._live = Live(console=self._console, auto_refresh=False, transient=False)
        self._messages: list[str] = []
        self._frame = Frame(0, 0.0, None)

    def __enter__(self) -> Self:
        if self._is_live:
            self._live.start()
        return self

    def __exit__(self, *_error: object) -> None:
        self.stop()

    def stop(self) -> None:
        """Stop redrawing. Later messages are printed as plain lines."""
        if self._is_live:
            self._is_live = False
            with contextlib.suppress(OSError):
                self._live.stop()

    def add_message(self, message: str) -> None:
        """Add a progress message to the display."""
        self._messages.append(message)
        if self._is_live:
            self._draw()
        else:
            with contextlib.suppress(OSError):
                self._console.print(message, highlight=False, soft_wrap=True)

    def show(self, *, work: int, seconds: float, cluster: ClusterView | None) -> None:
        """Update the display, keeping the previous cluster state if the poll failed."""
        latest = cluster or self._frame.cluster
        self._frame = Frame(work, seconds, latest)
        if self._is_live:
            self._draw()

    def _draw(self) -> None:
        frame = self._frame
        whole = Frame(frame.work, frame.seconds, frame.cluster, tuple(self._messages))
        with contextlib.suppress(OSError):
            self._live.update(render(whole), refresh=True)
