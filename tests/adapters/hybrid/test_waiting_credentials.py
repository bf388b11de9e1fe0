"""A credential that is set before a site enrols reaches only that site."""

import pytest

from molecule.access.policy import ADMIN
from molecule.cluster.state.records.credential import CredentialName
from molecule.hybrid.deployment import site_credentials, waiting_credentials
from molecule.hybrid.link.record_commits import commit
from molecule.model.errors import Conflict


async def changes(hub, site, value):
    name = CredentialName("prod", "erp-token")
    return await site_credentials.changes_to_set(hub, name, site, value, ADMIN)


async def test_the_enrolment_leaves_the_hub_without_a_readable_copy(start, hub):
    token, site = await hub.token("east"), start("original")
    await hub.token("west")
    for name in ("east", "west"):
        await commit(hub, *await changes(hub, name, f"secret-{name}"))
    assert "secret-east" not in repr(hub.state().access.kinds)

    await site.connect(token=token)
    assert waiting_credentials.paths(hub.records) == ["prod/erp-token/west"]
    index = site_credentials.CredentialIndex(hub)
    index.refresh()
    request = await index.request("prod", "east", "erp-token")
    assert await site_credentials.decrypt(site, request) == "secret-east"

    await hub.act("remove_site", "west")
    assert site_credentials.own_credentials(hub.records, "prod") == {("east", "erp-token")}


async def test_a_value_that_an_enrolment_overtakes_is_refused_and_not_lost(start, hub):
    token = await hub.token("east")
    late = await changes(hub, "east", "secret")
    await start("original").connect(token=token)
    with pytest.raises(Conflict):
        await commit(hub, *late)
