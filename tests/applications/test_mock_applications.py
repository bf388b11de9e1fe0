"""Every profile has a peer, and each profile that has a mock passes the suite with it."""

import pytest

from molecule.definition.imported import catalog
from tests.applications.added_profile import peer_class, profile_of, real_peer_class
from tests.applications.checks import RecordChecks, check_sign_in
from tests.applications.webhook_checks import check_webhook

pytestmark = pytest.mark.slow


def mocked():
    """Yield each profile that has a mock. A broken one fails its own tests, not the collection."""
    for name in catalog.names():
        try:
            if not peer_class(name).is_real:
                yield name, profile_of(name)
        except Exception:  # noqa: BLE001 - `test_a_profile_has_a_peer` reports it
            continue


MOCKED = dict(mocked())
RECORDS = [(name, record) for name, file in MOCKED.items() for record in file.records]
SIDES = [(name, one) for name, one in RECORDS if MOCKED[name].records[one].get("sync") is not False]
WEBHOOKS = [(name, webhook) for name, file in MOCKED.items() for webhook in file.webhooks]


@pytest.mark.parametrize("name", catalog.names())
def test_a_profile_has_a_peer(name):
    peer, file = peer_class(name), profile_of(name)
    assert peer, f"write tests/applications/peers/{name.replace('-', '_')}.py"
    assert peer().samples.keys() >= file.records.keys()
    assert (file.application["maturity"] == "real") == bool(real_peer_class(name))


@pytest.mark.parametrize("name", MOCKED)
async def test_sign_in(profile):
    await check_sign_in(profile)


@pytest.mark.parametrize(("name", "record"), RECORDS)
async def test_steps(profile, record):
    await RecordChecks(profile, record).check_steps()


@pytest.mark.parametrize(("name", "record"), SIDES)
async def test_sync(profile, record, monkeypatch, tmp_path):
    await RecordChecks(profile, record).check_sync(monkeypatch, tmp_path)


@pytest.mark.parametrize(("name", "webhook"), WEBHOOKS)
async def test_webhook(profile, webhook, tmp_path):
    await check_webhook(profile, webhook, tmp_path)
