"""A connector declares its release and its extra once, and the tables follow from its spec."""

from dataclasses import replace

import pytest

from molecule import sdk
from molecule.component.registry import Registry, built_in_components, discover
from molecule.component.triggering import PER_MESSAGE
from molecule.definition import package
from molecule.definition.process import language_versions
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
    assert new_fields.rules_of("sql", "sid") == 11
    assert new_fields.rules_of("environments", "connections.erp.sid") == 11
    assert declared.extra_modules(registry) == generated.EXTRA_MODULES


@pytest.mark.parametrize("order", [1, -1])
def test_members_inherit_the_release_unless_they_came_later(order):
    classes = [a_connector(since="0.5.0"), an_operation(), an_operation("acme.get", since="0.7.0")]
    rules = declared.component_rules(registry_with(*classes[::order]))
    assert (rules["acme.send"], rules["acme.get"], "acme" in rules) == (9, 11, False)


def test_only_fields_and_values_that_are_newer_than_their_component_are_listed():
    fields = {
        "shared": TEXT.added_in("0.4.0"),
        "mode": TEXT.added_in("0.6.0").added_in("0.7.0", values=("fast",)),
        "limits": sdk.Field.group("Limits.", {"rows": TEXT.added_in(NEXT)}),
    }
    registry = registry_with(a_connector(since="0.5.0"), an_operation(fields=fields))
    rows = declared.field_rules(registry)
    assert {path: rules for (owner, path), rules in rows.items() if owner == "acme.send"} == {
        "mode": 10,
        "mode=fast": 11,
        "limits.rows": NEXT_RULES,
    }


def test_an_environment_may_still_set_a_field_that_another_connector_had_before():
    fields = {"tenant_code": TEXT.added_in(NEXT), "pool": TEXT.added_in(NEXT)}
    registry = registry_with(a_connector(fields=fields, since="0.5.0"))
    rows = declared.environment_rules(registry)
    assert declared.field_rules(registry)["acme", "pool"] == NEXT_RULES
    assert rows["acme", "tenant_code"] == NEXT_RULES
    assert ("acme", "pool") not in rows


@pytest.mark.parametrize(
    ("options", "expected"),
    [
        ({"since": NEXT}, []),
        ({"since": NEXT, "libraries": ("aiohttp", "smtplib")}, []),
        ({"since": NEXT, "libraries": ("lxml.etree",), "extra": "xml"}, []),
        ({}, [f'connector acme: no release has it yet, so set since="{NEXT}"']),
        ({"since": "0.1.0"}, [f'set since="{NEXT}"']),
        ({"since": NEXT, "fields": {"a": TEXT.added_in("8")}}, ['"8" is not a release']),
        ({"since": NEXT, "libraries": ("acme.api",)}, ['no extra installs acme; set extra="']),
        ({"since": NEXT, "libraries": ("acme",), "extra": "http"}, ["no extra installs acme"]),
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


@pytest.mark.parametrize(("since", "expected"), [("", "warn"), ("0.7.0", "warn"), (NEXT, "fail")])
def test_a_new_component_has_the_latest_defaults_in_language_version_1(since, expected):
    registry = discover(extensions=False)
    insert = registry.step("sql.insert")
    registry.steps[insert.type] = replace(insert, spec=replace(insert.spec, since=since))
    files = {
        "processes/p.yaml": b"molecule: 2\nprocess: p\n"
        b"steps: [{id: keep, type: sql.insert, connection: erp, table: t}]",
        "connections/erp.yaml": b"connection: erp\nconnector: sql\n",
    }
    (step,) = package.read(files, registry).definitions["p"].steps
    assert step.config.text("rounding") == expected


def test_a_new_connector_has_no_compatibility_settings_and_no_row_in_the_upgrade_table():
    spec = sdk.Spec("Watch.", {"per": PER_MESSAGE}, connection=True)
    watch = sdk.trigger("acme.watch", spec)(type("Watch", (), {}))
    publish = an_operation("acme.publish", {"layout": sdk.Field.layout()})
    registry = registry_with(a_connector(since=NEXT), publish, watch)
    rows = [
        row
        for component in (registry.step("acme.publish"), registry.trigger("acme.watch"))
        for row in language_versions.of_component(component).values()
    ]
    assert [(row.path, row.value_in(1)) for row in rows] == [
        (row.path, row.value_in(2)) for row in rows
    ]
    assert [row.path for row in rows] == ["layout.types", "per"]
    assert not any(row.is_for_compatibility or row in language_versions.DEFAULTS for row in rows)


def test_an_extension_keeps_a_name_that_a_connector_took_in_release_0_4_or_later():
    registry = registry_with(a_connector("smb"))
    assert registry.connector("smb").spec.summary == "Acme."
    assert "smb.read" not in registry.steps
    with pytest.raises(InvalidConfig, match="two components have the type odata"):
        registry.add(a_connector("odata"))
