"""A hub relays an erasure to a site, and keeps nothing of the key."""

import asyncio

import pytest

from molecule.cli.main import main
from tests.cluster.polling import wait_for
from tests.cluster.test_credentials import holding

pytestmark = [pytest.mark.slow, pytest.mark.asyncio(loop_scope="session")]

PERSON = "relayed-4e7b19c0"
FILES = {
    "processes/registers.yaml": "molecule: 2\nprocess: registers\ntrigger: {type: manual}\n"
    "options: {track: {patient: name}}\nsteps: [{id: keep, type: table.put, table: t, key: name}]",
    "environments/erasing.yaml": "environment: erasing\n",
}


async def test_a_site_erases_for_its_hub_without_confirming_the_key(hybrid, capsys):
    site, folder = hybrid.sites["east"], hybrid.hub.local.files.folder
    await site.deployed(FILES, "erasing")
    execution = await site.accepted("registers", PERSON)
    await site.all_completed([execution])

    words = ["erase", "--track", f"patient={PERSON}", "--site", "east", "--yes"]
    words += ["--context", str(folder / "context.json")]
    assert await asyncio.to_thread(main, words) != 0
    assert "--allow erase" in "".join(capsys.readouterr())
    assert "was erased" not in (await site.get(f"/api/v1/executions/{execution}")).text

    (await site.post("/api/v1/uplink/policy", {"add": {"allow": ["erase"]}})).raise_for_status()
    try:
        status = await asyncio.to_thread(main, words)
    finally:
        await site.post("/api/v1/uplink/policy", {"reset": True})
    printed = "".join(capsys.readouterr())
    assert status == 0, printed
    assert "erasing: [withheld by the site: business_keys]" in printed

    async def is_erased():
        return "was erased" in (await site.get(f"/api/v1/executions/{execution}")).text or None

    await wait_for(is_erased, "the erasure", 60, lambda: printed)
    for cluster in (site, hybrid.hub):
        audit = str(await cluster.read("audit", limit="500", fresh="true"))
        assert "data.erase" in audit
        assert PERSON not in audit
    assert holding(folder, PERSON.encode()) == []
