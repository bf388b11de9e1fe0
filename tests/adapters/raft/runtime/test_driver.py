"""The driver on real disks and a real loop."""

import asyncio
import errno
import threading
from collections.abc import AsyncIterator
from pathlib import Path
from unittest.mock import Mock

import pytest

from molecule.model.errors import NoLeader, OutcomeUnknown, Overloaded
from molecule.raft.model.outbox import Role, SnapshotMark
from molecule.raft.model.settings import RaftLimits
from molecule.raft.runtime.data_directory import Generation
from tests.adapters.raft.cluster import Member, Network, until

SMALL = RaftLimits(
    entry_bytes_max=4096,
    append_bytes_max=8192,
    append_entries_max=64,
    segment_bytes=64 * 1024,
    entries_kept=8,
    reserve_bytes=1024,
)


@pytest.fixture
async def network(tmp_path: Path) -> AsyncIterator[Network]:
    network = Network(tmp_path, bounds=SMALL, scale=2)
    await network.start_all()
    yield network
    await network.stop_all()


async def all_have(network: Network, entries: list[bytes], names: str = "abc") -> None:
    machines = [network.members[name].machine for name in names]
    await until(lambda: all(machine.entries == entries for machine in machines))


def follower_of(network: Network, leader: Member) -> Member:
    return next(member for member in network.members.values() if member is not leader)


async def test_a_proposal_returns_what_apply_returned(network: Network) -> None:
    leader = await network.leader()

    assert [await leader.driver.propose(b"x"), await leader.driver.propose(b"y")] == [1, 2]
    await all_have(network, [b"x", b"y"])


async def test_many_callers_at_once_each_get_their_own_result(tmp_path: Path) -> None:
    # All three members share this loop, which so many callers keep busy for a second and more.
    network = Network(tmp_path, bounds=SMALL, scale=10)
    await network.start_all()
    leader = await network.leader()
    commands = [b"%d" % number for number in range(2000)]

    results = await asyncio.gather(*(leader.driver.propose(data) for data in commands))

    assert results == list(range(1, 2001))
    await all_have(network, commands)
    await network.stop_all()


async def test_everything_acknowledged_survives_a_restart_of_all(tmp_path: Path) -> None:
    network = Network(tmp_path, bounds=SMALL, scale=2)
    await network.start_all()
    leader = await network.leader()
    commands = [b"%d" % number for number in range(50)]
    for data in commands:
        await leader.driver.propose(data)
    await network.stop_all()

    again = Network(tmp_path, bounds=SMALL, scale=2)
    await again.start_all()
    await again.leader()
    await all_have(again, commands)
    await again.stop_all()


async def test_a_follower_refuses_proposals_and_names_the_leader(network: Network) -> None:
    leader = await network.leader()
    follower = follower_of(network, leader)

    with pytest.raises(NoLeader) as refused:
        await follower.driver.propose(b"x")

    assert refused.value.facts["leader"] == leader.name
    assert refused.value.definite


async def test_a_leader_that_is_cut_off_says_that_it_does_not_know(network: Network) -> None:
    leader = await network.leader()
    network.cut(leader.name)

    with pytest.raises(OutcomeUnknown):
        await leader.driver.propose(b"x")


async def test_a_barrier_waits_until_its_index_is_applied(network: Network) -> None:
    leader = await network.leader()
    await leader.driver.propose(b"x")

    index = await leader.driver.barrier()

    assert leader.driver.applied_index >= index
    assert leader.machine.entries == [b"x"]


async def test_a_follower_can_wait_for_an_index(network: Network) -> None:
    leader = await network.leader()
    await leader.driver.propose(b"x")
    follower = follower_of(network, leader)

    await follower.driver.until_applied(leader.driver.applied_index)

    assert follower.machine.entries == [b"x"]


async def test_roles_are_told_to_all(network: Network) -> None:
    leader = await network.leader()
    follower = follower_of(network, leader)
    recorded: list[Role] = []
    follower.driver.on_role(recorded.append)

    network.cut(leader.name)
    rest = "".join(name for name in "abc" if name != leader.name)
    new = await network.leader(among=rest)
    await new.driver.propose(b"x")
    await all_have(network, [b"x"], rest)

    assert recorded[-1].leader == new.name


async def test_leadership_can_be_handed_over(network: Network) -> None:
    leader = await network.leader()
    rest = "".join(name for name in "abc" if name != leader.name)
    async with asyncio.timeout(120):
        while leader.driver.is_leader:  # each is tried for a while: a disk may be slower
            leader.driver.transfer_leadership()
            await asyncio.sleep(0.1)

    new = await network.leader(among=rest)

    assert await new.driver.propose(b"x") == 1
    assert not leader.driver.is_leader


async def test_proposals_are_bounded(network: Network) -> None:
    leader = await network.leader()
    leader.driver._proposals_max = 10
    calls = [asyncio.ensure_future(leader.driver.propose(b"x")) for _ in range(11)]
    results = await asyncio.gather(*calls, return_exceptions=True)

    assert sum(isinstance(result, Overloaded) for result in results) == 1


async def test_a_stopped_driver_leaves_nobody_waiting(network: Network) -> None:
    leader = await network.leader()
    network.cut(leader.name)
    call = asyncio.ensure_future(leader.driver.propose(b"x"))
    await asyncio.sleep(0)

    await leader.driver.stop()

    with pytest.raises(OutcomeUnknown):
        await call
    with pytest.raises(NoLeader):
        await leader.driver.propose(b"y")


async def test_a_state_machine_that_raises_stops_the_node(
    network: Network, monkeypatch: pytest.MonkeyPatch
) -> None:
    leader = await network.leader()
    follower = follower_of(network, leader)

    def broken(*_: object) -> object:
        raise MemoryError

    monkeypatch.setattr(follower.machine, "apply", broken)
    log = Mock()
    monkeypatch.setattr("molecule.raft.runtime.driver._log", log)
    await leader.driver.propose(b"x")
    await until(lambda: follower.fatal)

    assert "cannot apply log entry" in follower.fatal[0]
    assert isinstance(log.error.call_args.kwargs["exc_info"], MemoryError)


async def test_a_sync_that_fails_stops_the_node_and_not_the_cluster(
    network: Network, monkeypatch: pytest.MonkeyPatch
) -> None:
    leader = await network.leader()

    def broken(_name: str) -> None:
        raise OSError(5, "Input/output error")

    monkeypatch.setattr(leader.driver._files, "sync", broken)
    with pytest.raises(OutcomeUnknown):
        await leader.driver.propose(b"x")
    network.cut(leader.name)

    assert "cannot sync the journal" in leader.fatal[0]
    rest = "".join(name for name in "abc" if name != leader.name)
    new = await network.leader(among=rest)
    await new.driver.propose(b"y")


async def test_a_voter_far_behind_installs_a_snapshot_and_starts_again(network: Network) -> None:
    leader = await network.leader()
    behind = follower_of(network, leader)
    network.cut(behind.name)
    commands = [b"%d" % number for number in range(200)]
    for data in commands:
        await leader.driver.propose(data)
    leader.driver.snapshot_saved(SnapshotMark(leader.machine.last_index, leader.machine.last_term))
    await leader.driver.propose(b"after")

    network.connect(behind.name)
    await until(lambda: behind.installed)
    mark = behind.installed[0]
    network.cut(behind.name)
    await behind.stop()
    behind.machine.entries = (behind.path / "generations/2/state.db").read_bytes().split(b"\n")
    await network.start(behind.name, snapshot=mark)

    await all_have(network, [*commands, b"after"])
    assert (behind.path / "CURRENT").read_text() == "2\n"
    assert [path.name for path in (behind.path / "generations").iterdir()] == ["2"]


async def test_a_snapshot_that_breaks_off_changes_nothing(network: Network) -> None:
    leader = await network.leader()
    await leader.driver.propose(b"x")
    await all_have(network, [b"x"])
    follower = follower_of(network, leader)

    async def chunks() -> AsyncIterator[bytes]:
        yield b"half"
        raise ConnectionResetError

    with pytest.raises(ConnectionResetError):
        await follower.driver.receive_snapshot(leader.name, SnapshotMark(99, 9), chunks())
    await leader.driver.propose(b"y")

    await all_have(network, [b"x", b"y"])
    assert follower.installed == []


async def test_a_snapshot_of_the_past_is_answered_but_not_installed(network: Network) -> None:
    leader = await network.leader()
    await leader.driver.propose(b"x")
    await all_have(network, [b"x"])
    follower = follower_of(network, leader)

    read: list[bytes] = []

    async def chunks() -> AsyncIterator[bytes]:
        read.append(b"x")
        yield b"x"

    assert await follower.driver.receive_snapshot(leader.name, SnapshotMark(2, 1), chunks())
    assert (follower.installed, read) == ([], [])


async def test_entries_that_came_meanwhile_are_not_given_up_for_a_snapshot(
    network: Network,
) -> None:
    leader = await network.leader()
    await leader.driver.propose(b"0")
    await all_have(network, [b"0"])
    follower = follower_of(network, leader)
    entries = [b"%d" % number for number in range(30)]

    async def chunks() -> AsyncIterator[bytes]:
        # Slower than the log, which another leader had long enough to send it.
        for data in entries[1:]:
            await leader.driver.propose(data)
        await all_have(network, entries)
        follower.driver.snapshot_saved(
            SnapshotMark(follower.machine.last_index, follower.machine.last_term)
        )
        yield b"0"

    late = SnapshotMark(follower.machine.last_index + 1, leader.driver.term)
    assert await follower.driver.receive_snapshot(leader.name, late, chunks())

    assert follower.installed == []
    assert [path.name for path in (follower.path / "generations").iterdir()] == ["1"]


async def test_a_snapshot_is_installed_although_its_sender_went_away(
    network: Network, monkeypatch: pytest.MonkeyPatch
) -> None:
    leader = await network.leader()
    follower = follower_of(network, leader)
    goes_on = threading.Event()
    put_in_use = follower.folder.activate

    def slow(generation: Generation) -> None:
        assert goes_on.wait(120)
        put_in_use(generation)

    monkeypatch.setattr(follower.folder, "activate", slow)

    async def chunks() -> AsyncIterator[bytes]:
        yield b"state"

    mark = SnapshotMark(99, 9)
    call = asyncio.ensure_future(follower.driver.receive_snapshot(leader.name, mark, chunks()))
    await until(lambda: follower.driver._replica.is_frozen)
    # As the library does with a call whose other side is gone.
    call.cancel()
    await asyncio.wait([call])
    goes_on.set()

    await until(lambda: follower.installed)
    assert (follower.installed, follower.fatal) == ([mark], [])


async def test_a_snapshot_is_taken_when_there_is_room_again(
    network: Network, monkeypatch: pytest.MonkeyPatch
) -> None:
    leader = await network.leader()
    follower = follower_of(network, leader)

    async def chunks() -> AsyncIterator[bytes]:
        yield b"state"

    def full() -> Generation:
        raise OSError(errno.ENOSPC, "No space left on device")

    mark = SnapshotMark(99, 9)
    with monkeypatch.context() as patched:
        patched.setattr(follower.folder, "begin_install", full)
        with pytest.raises(OSError, match="No space"):
            await follower.driver.receive_snapshot(leader.name, mark, chunks())

    assert await follower.driver.receive_snapshot(leader.name, mark, chunks())
    assert follower.installed == [mark]


async def test_an_emptied_voter_stops_and_says_so(tmp_path: Path) -> None:
    network = Network(tmp_path, bounds=SMALL, scale=2)
    await network.start_all()
    leader = await network.leader()
    await leader.driver.propose(b"x")
    emptied = follower_of(network, leader)
    network.cut(emptied.name)
    await emptied.stop()
    emptied.path.rename(tmp_path / "gone")

    await network.start(emptied.name, birth="another")
    await until(lambda: emptied.fatal)

    assert "emptied" in emptied.fatal[0]
    await leader.driver.propose(b"y")
    await network.stop_all()


async def test_no_leader_is_elected_before_all_founders_have_met(tmp_path: Path) -> None:
    network = Network(tmp_path, bounds=SMALL)
    await network.start("a")
    await network.start("b")
    # Two elections' time: nothing to wait for may happen.
    await asyncio.sleep(1.2)
    assert not any(network.members[name].driver.is_leader for name in "ab")

    await network.start("c")
    await network.leader()
    assert all(network.members[name].driver.is_formed for name in "abc")
    await network.stop_all()


async def test_idle_voters_wake_for_keep_alives_only(network: Network) -> None:
    leader = await network.leader()
    rounds = 0
    original = leader.driver._replica.tick

    def counted(now: float) -> object:
        nonlocal rounds
        rounds += 1
        return original(now)

    leader.driver._replica.tick = counted  # type: ignore[method-assign,assignment]  # counts
    seconds, loop = 2.0, asyncio.get_running_loop()
    began = loop.time()
    await asyncio.sleep(seconds)
    keepalives = (loop.time() - began) / network.timing.keepalive

    # One round when it is due and one for each of two answers, and some slack.
    assert rounds <= 4 * keepalives + 4
