"""The triggers that an agent holds: one worker runs each, under the newest token."""

from molecule.wire.v1 import peer_pb2 as p
from molecule.wire.v1 import worker_pb2 as w
from tests.unit.node.agent.test_core import a_reply, an_agent, beat


def test_trigger_of_a_dead_worker_runs_in_the_next_one() -> None:
    agent = an_agent()
    agent.handle_leader_message(
        p.ToAgent(run_trigger=w.RunTrigger(process="orders", token=1)), now_us=0
    )
    agent.worker_ready("w1", now_us=1)
    agent.worker_died("w1", evidence="SIGKILL", counts_as_crash=True, now_us=2)
    ready = agent.worker_ready("w2", now_us=3)
    assert [m.WhichOneof("kind") for _, m in ready.to_workers] == ["run_trigger"]


def test_a_node_that_was_given_up_meanwhile_begins_no_trigger_of_the_time_before() -> None:
    agent = an_agent()
    agent.handle_leader_message(
        p.ToAgent(run_trigger=w.RunTrigger(process="orders", token=1)), now_us=0
    )
    agent.worker_ready("w1", now_us=1)
    agent.worker_died("w1", evidence="its lease was over", counts_as_crash=False, now_us=9_000_000)
    agent.handle_leader_message(a_reply(beat(agent, 9_000_000), incarnation=0), now_us=9_000_001)
    agent.registered(8)
    agent.worker_ready("w2", now_us=9_000_002)
    out = agent.handle_leader_message(
        a_reply(beat(agent, 9_100_000), incarnation=8), now_us=9_100_001
    )
    assert [message.WhichOneof("kind") for _, message in out.to_workers] == ["lease"]
    assert not agent.heartbeat(now_us=9_200_000, slots=8, wall_clock_ms=0).triggers


def test_a_trigger_is_begun_and_stopped_by_its_newest_token_only() -> None:
    agent = an_agent()
    agent.worker_ready("w1", now_us=0)

    def told(kind: str, token: int) -> list[tuple[str, int]]:
        run = w.RunTrigger(environment="test", process="orders", token=token)
        stop = w.StopTrigger(environment="test", process="orders", token=token)
        result = p.ToAgent(stop_trigger=stop) if kind == "stop" else p.ToAgent(run_trigger=run)
        out = agent.handle_leader_message(result, now_us=1)
        kinds = [(str(m.WhichOneof("kind")), m) for _, m in out.to_workers]
        return [(kind, getattr(m, kind).token) for kind, m in kinds]

    assert told("run", 2) == [("run_trigger", 2)]
    assert told("run", 2) == []
    assert told("run", 1) == []
    assert told("stop", 1) == [], "an older one was meant"
    assert told("run", 3) == [("stop_trigger", 2), ("run_trigger", 3)]
    assert told("stop", 3) == [("stop_trigger", 3)]
    assert told("stop", 3) == []
    assert agent.is_empty


def test_an_undelivered_trigger_is_not_reported_as_held() -> None:
    agent = an_agent()
    run = w.RunTrigger(environment="prod", process="orders", token=3)
    agent.handle_leader_message(p.ToAgent(run_trigger=run), now_us=0)
    agent.undelivered(w.ToWorker(run_trigger=run), now_us=2)
    assert not agent.heartbeat(now_us=0, slots=8, wall_clock_ms=0).triggers
