"""A connector declares its release and its extra once, and the tables follow from its spec."""

import pytest

from molecule import sdk
from molecule.component.registry import Registry, built_in_components, discover
from molecule.config import Limits
from molecule.definition.resources import new_fields
from molecule.model.errors import InvalidConfig
from molecule.model.settings import declared_components as generated
from tools import declared_components as declared

NEXT = declared.current_release()
NEXT_RULES = declared.RULES_VERSION
TEXT = sdk.Field.text("A setting.", required=False)


def a_connector(name="acme", fields=None, **options):
    spec = sdk.ConnectorSpec("Acme.", fields or {}, sdk.Example("{}"), **options)
    return sdk.connector(name, spec)(type("Acme", (), {}))


def an_operation(type_="acme.send", fields=None, **options):
    spec = sdk.Spec("Send.", fields or {}, connection=True, **options)
    return sdk.operation(type_, spec)(type("Send", (), {}))


def registry_with(*classes) -> Registry:
    registry = discover(extensions=False)
    for cls in classes:
        registry.add(cls)
    return registry


def test_the_generated_tables_match_the_specs():
    registry = built_in_components()
    assert declared.problems() == []
    assert declared.component_rules(registry) == generated.COMPONENTS
    assert declared.field_rules(registry) == generated.FIELDS
    assert declared.environment_rules(registry) == generated.ENVIRONMENT_FIELDS
    assert declared.extra_modules(registry) == generated.EXTRA_MODULES


@pytest.mark.parametrize("order", [1, -1])
def test_members_inherit_the_release_of_their_connector(order):
    classes = [a_connector(since=NEXT), an_operation()]
    assert declared.component_rules(registry_with(*classes[::order])) == {"acme.send": NEXT_RULES}


def test_only_fields_and_values_that_are_newer_than_their_component_are_listed():
    fields = {
        "shared": TEXT,
        "mode": TEXT.added_in(NEXT, values=("fast",)),
        "limits": sdk.Field.group("Limits.", {"rows": TEXT.added_in(NEXT)}),
    }
    new = an_operation("acme.get", fields, since=NEXT)
    rows = declared.field_rules(registry_with(a_connector(), an_operation(fields=fields), new))
    assert {key: rules for key, rules in rows.items() if key[0].startswith("acme")} == {
        ("acme.send", "mode=fast"): NEXT_RULES,
        ("acme.send", "limits.rows"): NEXT_RULES,
    }


def test_a_new_field_or_value_is_found_with_its_line(monkeypatch):
    rows = {("acme.*", "mode=fast"): NEXT_RULES, ("acme", "limits.rows"): NEXT_RULES}
    monkeypatch.setattr(new_fields, "FIELDS", rows)
    files = {
        "connections/a.yaml": b"connector: acme\noptions:\n  limits: {rows: 1}\n",
        "processes/p.yaml": b"steps:\n- {id: a, type: acme.send, mode: slow}\n"
        b"- {id: b, type: other.send, mode: fast}\n- {id: c, type: acme.send, mode: fast}\n",
    }
    assert list(new_fields.find(files, Limits(), newer_than=NEXT_RULES - 1)) == [
        ("limits.rows", "connections/a.yaml", 3, NEXT_RULES),
        ("mode=fast", "processes/p.yaml", 4, NEXT_RULES),
    ]
    assert list(new_fields.find(files, Limits(), newer_than=NEXT_RULES)) == []


def test_an_environment_may_still_set_a_field_that_another_connector_had_before():
    fields = {"tenant_code": TEXT.added_in(NEXT), "pool": TEXT.added_in(NEXT)}
    registry = registry_with(a_connector(fields=fields))
    rows = declared.environment_rules(registry)
    assert declared.field_rules(registry)["acme", "pool"] == NEXT_RULES
    assert rows["acme", "tenant_code"] == NEXT_RULES
    assert ("acme", "pool") not in rows


@pytest.mark.parametrize(
    ("options", "expected"),
    [
        ({"since": NEXT}, []),
        ({"since": NEXT, "libraries": ("aiohttp", "smtplib")}, []),
        ({"since": NEXT, "libraries": ("aiokafka",), "extra": "kafka"}, []),
        ({}, [f'connector acme: no release has it yet, so set since="{NEXT}"']),
        ({"since": "0.8.0"}, ['"0.8.0" is not the next release'] * 2),
        ({"since": NEXT, "fields": {"a": TEXT.added_in("8")}}, ['"8" is not the next release']),
        ({"since": NEXT, "libraries": ("acme.api",)}, ['no extra installs acme; set extra="']),
        (
            {"since": NEXT, "libraries": ("acme.api",), "extra": "acme"},
            ['pyproject.toml: add `acme = ["PACKAGE>=VERSION"]`'],
        ),
    ],
)
def test_the_check_names_what_a_new_connector_lacks(options, expected):
    problems = declared.problems(registry_with(a_connector(**options), an_operation()))
    assert len(problems) == len(expected), problems
    assert all(part in problem for part, problem in zip(expected, problems, strict=True))


def test_a_new_operation_of_a_released_connector_needs_its_own_release():
    (problem,) = declared.problems(registry_with(an_operation("sql.merge")))
    assert problem.startswith(f'operation sql.merge: no release has it yet, so set since="{NEXT}"')


def test_an_extension_keeps_a_name_that_a_connector_took_later():
    registry = registry_with(a_connector("smb"))
    assert registry.connector("smb").spec.summary == "Acme."
    assert "smb.read" not in registry.steps
    with pytest.raises(InvalidConfig, match="two components have the type odata"):
        registry.add(a_connector("odata"))
