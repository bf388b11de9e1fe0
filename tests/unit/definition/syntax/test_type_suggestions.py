"""Type names from other integration tools are answered with Molecule's equivalent."""

from molecule.component.registry import discover
from molecule.config import Limits
from molecule.definition.authoring.lint import lint
from molecule.definition.syntax import type_suggestions

REGISTRY = discover(extensions=False)


def test_type_names_of_other_tools_get_our_name_as_a_hint() -> None:
    text = """\
molecule: 2
process: p
owner: me
trigger: {type: Cron}
steps:
- {id: a, type: Try/Catch}
- {id: b, type: set-payload}
- {id: c, type: mpa}
"""
    found = lint({"processes/p.yaml": text.encode()}, REGISTRY, Limits())
    assert [f"{one.what} ({one.hint})" for one in found.faults] == [
        "unknown trigger type Cron (Molecule calls this schedule)",
        "unknown step type Try/Catch (Molecule calls this try)",
        "unknown step type set-payload (Molecule calls this message)",
        "unknown step type mpa (did you mean map?)",
    ]


def test_each_alias_maps_to_one_existing_type() -> None:
    for names, known in (
        (type_suggestions.STEPS, set(REGISTRY.steps)),
        (type_suggestions.TRIGGERS, set(REGISTRY.triggers)),
    ):
        words = [word for others in names.values() for word in others.split()]
        assert sorted(words) == sorted(set(words))
        assert set(names) <= known
        assert set(words) & known == set()
