"""Nodes serve the manual, so that the runbook links in alerts open."""

import pytest

from molecule.model.alerting.alert_catalog import ALERTS


async def test_a_runbook_opens_without_a_token_and_its_links_lead_on(http):
    del http.headers["authorization"]
    answer = await http.get(ALERTS["BackupTooOld"].runbook_url())
    assert answer.headers["content-type"].startswith("text/html")
    assert answer.headers["content-security-policy"].startswith("default-src 'none'; style-src")
    assert '<h2 id="resolution">Resolution</h2>' in answer.text
    assert '<a href="../operations/backup.md">' in answer.text
    assert "generated" not in answer.text
    assert "<table>" in (await http.get("/docs/operations/backup.md")).text


@pytest.mark.parametrize(
    "page", ["none.md", "%2e%2e/README.md", "%2fetc/x.md", "site.css", "a%00.md"]
)
async def test_nothing_but_the_manual_is_served(http, page):
    assert (await http.get(f"/docs/{page}")).status_code == 404
