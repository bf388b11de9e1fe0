"""The new name of a source field reaches only the routes that may quote data."""

from unittest.mock import Mock

import pytest

from molecule.hybrid.residency import Residency
from molecule.model.settings.hybrid_settings import SiteSettings
from molecule.node.access.records.site_attachment_records import MANAGED
from molecule.node.monitoring.alert_evaluator import notice_for_alert
from molecule.node.notifications.failure_messages import FailureMessages


@pytest.mark.parametrize("is_shared", [False, True])
def test_a_hubs_route_gets_the_new_name_only_if_the_site_shares_errors(is_shared):
    labels = {"process": "p", "field": "cost", "new_name": "price"}
    alert = Mock(labels=labels, text="cost is now price")
    alert.name = "SourceFieldMissing"
    managed, route = Mock(), Mock(error_messages=True, environment="prod")
    managed.access.get = lambda kind, _: Mock() if kind == MANAGED.name else None
    residency = Residency(SiteSettings(share=("error_messages",) if is_shared else ()))
    notice = FailureMessages("", residency).word(managed, route, notice_for_alert(alert))
    assert ("cost" in notice.title, "price" in repr(notice)) == (True, is_shared)
