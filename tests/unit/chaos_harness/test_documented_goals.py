"""The reliability page lists exactly the faults whose outage has a target."""

import re

from chaos import recovery_goals
from chaos.faults.registry import KINDS
from chaos.report.record import ROOT


def test_the_page_names_the_kinds_whose_outage_is_judged() -> None:
    page = " ".join((ROOT / "docs/internals/reliability.md").read_text(encoding="utf-8").split())
    named = re.search(r"only when one of these faults hits the leader alone: ([^.]+)\.", page)
    judged = {
        (name.replace("_", " "), str(aim))
        for name, kind in KINDS.items()
        for aim in kind.aims
        if recovery_goals.outage_goal(name, aim) is not None
    }

    assert named is not None
    assert {(name, "leader") for name in named[1].split(", ")} == judged
