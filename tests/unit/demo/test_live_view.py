"""The demo's live view shows nodes, leader, throughput and failovers."""

import io

from rich.console import Console

from molecule.demo.fault_plan import ClusterView, NodeView
from molecule.demo.live_view import Frame, LiveView, render

VIEW = ClusterView(
    leader="n2",
    nodes=(NodeView("n1", is_ready=False, in_flight=0), NodeView("n2", is_ready=True, in_flight=7)),
    accepted=100,
    ended=50,
)


def rendered(frame: Frame) -> str:
    out = io.StringIO()
    Console(file=out, width=100).print(render(frame))
    return out.getvalue()


def test_the_picture_shows_who_leads_and_who_is_away() -> None:
    text = rendered(Frame(work=100, seconds=2.0, cluster=VIEW, messages=("n1 was killed",)))
    lines = [line.split() for line in text.splitlines()]
    assert ["n1", "follower", "down", "0"] in lines
    assert ["n2", "leader", "ready", "7"] in lines
    assert "50 of 100 executions, 25 per second" in text
    assert "n1 was killed" in text


def test_the_view_renders_before_the_first_poll() -> None:
    assert "0 of 100 executions" in rendered(Frame(work=100, seconds=0.0, cluster=None))


def test_without_a_terminal_each_sentence_is_printed_once() -> None:
    out = io.StringIO()
    with LiveView(plain=True, console=Console(file=out, width=100)) as view:
        view.add_message("n1 was killed")
        view.show(work=100, seconds=1.0, cluster=VIEW)
    assert out.getvalue() == "n1 was killed\n"
