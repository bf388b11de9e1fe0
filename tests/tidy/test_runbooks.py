"""Every alert has a runbook, and every runbook has an alert."""

from molecule.model.alerting.alert_catalog import ALERTS
from tests.tidy.source import ROOT


def test_alerts_and_runbooks_match() -> None:
    runbooks = {path for path in (ROOT / "docs/runbooks").glob("*.md") if path.stem != "README"}
    assert runbooks == {ROOT / alert.runbook for alert in ALERTS.values()}
