"""The agent forwards the leader's requests to hand back running executions."""

from molecule.wire.v1 import peer_pb2 as p
from molecule.wire.v1 import worker_pb2 as w
from tests.unit.node.agent.test_core import a_run, an_agent


def test_an_immediate_stop_is_sent_to_the_worker_once() -> None:
    agent = an_agent()
    agent.handle_leader_message(a_run("e1"), now_us=1)
    agent.worker_ready("w1", now_us=2)
    soon, now = (
        p.ToAgent(stop=w.StopExecution(execution="e1", token=1, gives_back=True, at_once=at_once))
        for at_once in (False, True)
    )
    result = [
        [
            order.hand_back.at_once
            for _, order in agent.handle_leader_message(stop, now_us=3).to_workers
        ]
        for stop in (soon, soon, now, now, soon)
    ]
    assert result == [[False], [False], [True], [], []], "a second one would cut off its last word"
