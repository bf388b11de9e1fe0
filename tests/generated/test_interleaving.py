"""The test node overlaps attempts as far as the state machine allows, and repeats a seed."""

from tests.fakes.working_node import working_node
from tests.generated.operator.plans import WRITES, Plan
from tests.generated.operator.targets import open_targets


async def payments(folder, seed, overlap):
    """Return the order in which three executions, accepted during a pause, each pay twice."""
    folder.mkdir()
    (pay,) = WRITES["pay"]
    steps = [pay, pay | {"id": "again"}]
    process = {"molecule": 2, "process": "job", "trigger": {"type": "manual"}, "steps": steps}
    async with (
        open_targets(folder, Plan("events", ("pay",))) as targets,
        working_node(folder) as node,
    ):
        await node.apply(targets.files(process | {"options": {"overlap": overlap}}))
        node.interleave(seed)
        await node.act("pause", "job")
        for id_ in range(3):
            await node.submit({"id": id_, "price": 1, "version": id_})
        await node.settle()
        assert not targets.payments
        await node.act("resume", "job")
        await node.settle()
        assert not node.unfinished()
        return [id_ for id_, _, _ in targets.payments]


async def test_attempts_overlap_unless_they_must_take_turns(tmp_path):
    queued = await payments(tmp_path / "queued", 1, "queue")
    mixed = await payments(tmp_path / "mixed", 1, "allow")
    assert sorted(mixed) == queued == [0, 0, 1, 1, 2, 2]
    assert mixed[::2] != mixed[1::2]
    assert mixed == await payments(tmp_path / "repeated", 1, "allow")
