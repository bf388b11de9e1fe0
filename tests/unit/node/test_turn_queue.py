"""Callers leave a turn queue in order, when there is room or their time is up."""

import asyncio

from molecule.node.submission.turn_queue import TurnQueue


async def test_callers_proceed_in_order_and_one_that_gave_up_takes_no_turn():
    queue, room, served = TurnQueue(), [0], []

    async def call(name, within_s):
        await queue.wait(lambda: room[0], within_s)
        served.append(name)

    async with asyncio.TaskGroup() as group:
        impatient = group.create_task(call("impatient", 0))
        first, *_ = [group.create_task(call(name, 60)) for name in "abc"]
        await impatient
        assert served == ["impatient"]
        room[0] = 1
        await first
        group.create_task(call("late", 60))
    assert served == ["impatient", "a", "b", "c", "late"]
