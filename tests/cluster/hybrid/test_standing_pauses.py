"""A pause holds when a site or its hub goes back in time, and when a site leaves and returns."""

import asyncio
import contextlib
import shutil

import pytest
import pytest_asyncio

from tests.cluster.hybrid.harness import Hybrid, Spec
from tests.cluster.hybrid.test_deployment import API, attach, rollout
from tests.cluster.hybrid.test_fanout import BOTH, PAY, bank, cli, deploy, project, until
from tests.cluster.hybrid.test_orders import EVERY_SECOND, at_west, is_paused, orders

__all__ = ["bank", "cli"]

pytestmark = [pytest.mark.slow, pytest.mark.asyncio(loop_scope="session")]

NOUNS = ("process", "trigger", "connection")


@pytest_asyncio.fixture(scope="module", loop_scope="session")
async def hybrid(tmp_path_factory):
    async with Hybrid(tmp_path_factory.mktemp("pauses"), dict.fromkeys(BOTH, Spec())) as running:
        yield running


def target(noun, name):
    return f"{'bank' if noun == 'connection' else name} --environment {name}"


@contextlib.asynccontextmanager
async def undone(hybrid, member, copy):
    """Copy a member's data folder while no execution runs, and put the copy back at the end."""
    data = member.place("n1").data
    await member.stop("n1")
    shutil.copytree(data, copy, ignore=shutil.ignore_patterns("*.sock"))
    await member.start("n1")
    for site in BOTH:
        await hybrid.reconnect(site)
    yield
    await member.stop("n1")
    shutil.rmtree(data)
    shutil.copytree(copy, data)


async def payers(bank):
    await asyncio.sleep(1)  # A running execution continues.
    bank.payments.clear()
    await asyncio.sleep(2.5)
    return set(bank.payments)


async def test_a_restored_site_gets_its_pauses_before_it_pays(hybrid, bank, cli, tmp_path):
    west = hybrid.sites["west"]
    commands = {noun: f"{noun} pause {target(noun, noun)}" for noun in NOUNS}
    commands["one"] = "process pause one --site west"
    for name in commands:
        await deploy(hybrid, bank, name, ["west"], trigger=EVERY_SECOND)
    async with undone(hybrid, west, tmp_path / "copy"):
        for command in commands.values():
            await cli(command)
    bank.payments.clear()
    await west.start("n1")
    await hybrid.enrol("west")
    await asyncio.sleep(3)
    assert bank.payments == []

    await at_west(hybrid, "resume", "process")
    await hybrid.enrol("west")
    assert await payers(bank) == {"west"}
    assert await orders(hybrid, "process") == []
    await cli("process pause process")


async def test_a_forgotten_site_gets_the_pause_when_it_is_attached_again(hybrid, bank, cli):
    async def forget():
        await cli("site attach back --site east --yes")
        await cli("site forget west --environment back")

    async def attach_again():
        await attach(hybrid, "back", sites=BOTH)
        await rollout(hybrid, "back", "complete", west="deployed")

    await deploy(hybrid, bank, "back", BOTH, trigger=EVERY_SECOND)
    await forget()
    await cli("process pause back")
    assert await payers(bank) == {"west"}
    await attach_again()
    assert await payers(bank) == set()

    await forget()
    await at_west(hybrid, "resume", "back")
    await attach_again()
    assert await payers(bank) == {"west"}

    await forget()
    await cli("process pause back")
    await attach_again()
    assert await payers(bank) == set()


async def test_a_change_names_the_dropped_site_that_it_does_not_reach(hybrid, bank, cli):
    hub, warning = hybrid.hub, "this change does not reach west"
    await deploy(hybrid, bank, "bad", BOTH)
    await hub.deployed(project(bank, "bad", step=PAY | {"path": "/wrong"}), "bad")
    await rollout(hybrid, "bad", "complete")
    await cli("site attach bad --site east --yes")
    assert warning in await cli("process rollback bad --environment bad")
    changed = await hub.put(f"{API}/credentials/bad/key", {"value": "new"})
    assert warning in changed.json()["site_warnings"][0]
    await cli("site forget west --environment bad --pause")
    assert await is_paused(hybrid, "bad")
    changed = await hub.put(f"{API}/credentials/bad/key", {"value": "newer"})
    assert "site_warnings" not in changed.json()


async def test_a_new_site_gets_the_pauses_that_a_restored_hub_has_lost(hybrid, bank, cli, tmp_path):
    await deploy(hybrid, bank, "lost", ["east"], trigger=EVERY_SECOND)
    async with undone(hybrid, hybrid.hub, tmp_path / "copy"):
        for noun in NOUNS:
            await cli(f"{noun} pause {target(noun, 'lost')}")
    await hybrid.hub.start("n1")
    for site in BOTH:
        await hybrid.reconnect(site)

    attaching = "site attach lost --site east --site west"
    printed = await cli(f"{attaching} --plan")
    assert printed.count("no record of that pause, so it will start paused at west") == 3, printed
    await cli(f"{attaching} --yes")
    await rollout(hybrid, "lost", "complete", west="deployed")
    assert await payers(bank) == set()
    for noun in NOUNS:
        await cli(f"{noun} resume {target(noun, 'lost')}")
    await until(lambda: "west" in bank.payments, "a payment at west")
