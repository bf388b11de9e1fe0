"""The description of a process version: its contents, effects and requirements."""

from molecule.config import Limits
from molecule.definition import package, version_description
from molecule.definition.version_description import Description, EffectStep, Fit, Target
from molecule.model.naming.ids import ProcessName
from tests.unit.definition.builders import REGISTRY
from tests.unit.definition.late_flights import FILES

LIMITS = Limits()
LATE = ProcessName("late-flights")
PATH = "processes/late-flights.yaml"


def described(**changed: bytes) -> Description:
    files = FILES | {PATH: changed.get("process", FILES[PATH])}
    built = package.build(files, "dev", REGISTRY)
    assert built.findings == ()
    return version_description.of_package(built.versions[0].package, REGISTRY, LIMITS)


def describe_in_environment(settings: bytes, process: bytes = FILES[PATH]) -> Fit:
    files = FILES | {PATH: process}
    made = package.build(files, "dev", REGISTRY).versions[0].package
    return version_description.in_environment(made, settings, REGISTRY, LIMITS)


def settings(**connections: bytes) -> bytes:
    """Of `dev`, with some connections written otherwise."""
    text = FILES["environments/dev.yaml"]
    for was, becomes in connections.items():
        text = text.replace(was.encode(), becomes)
    return package.build(
        FILES | {"environments/dev.yaml": text}, "dev", REGISTRY
    ).environment_settings


def test_a_version_tells_its_files_and_its_steps_with_effects() -> None:
    found = described()
    assert sorted(found.files) == [
        "connections/airline-desk.yaml",
        "connections/inbox.yaml",
        "connections/warehouse.yaml",
        "processes/late-flights.yaml",
        "tables/airlines.csv",
    ]
    assert found.files[PATH].encode() == FILES[PATH]
    assert [(one.step, one.type, one.effect, one.connection) for one in found.effects] == [
        ("late/store", "sql.upsert", "idempotent", "warehouse"),
        ("late/tell", "http.request", "once", "airline-desk"),
    ]


def test_a_step_is_another_one_when_its_author_wrote_something_else() -> None:
    def digests(found: Description) -> dict[str, str]:
        return {one.step: one.digest for one in found.effects}

    before = digests(described())
    moved = digests(described(process=b"# a comment\n" + FILES[PATH]))
    changed = digests(described(process=FILES[PATH].replace(b"path: /late\n", b"path: /told\n")))
    assert moved == before
    assert changed["late/store"] == before["late/store"]
    assert changed["late/tell"] != before["late/tell"]


def test_a_folder_and_its_built_version_have_the_same_description() -> None:
    read = package.read(FILES, REGISTRY, LIMITS)
    assert version_description.of_repository(read, FILES, LATE, LIMITS) == described()


def test_a_version_that_this_software_refuses_still_has_its_files() -> None:
    kept = package.build(FILES, "dev", REGISTRY).versions[0].package
    refused = kept.replace(b"sql.upsert", b"sql.upsurt")
    found = version_description.of_package(refused, REGISTRY, LIMITS)
    assert "sql.upsurt" in found.files[PATH]
    assert found.effects == ()


def test_an_environment_tells_where_connections_lead() -> None:
    found = describe_in_environment(settings())
    assert found.targets == (
        Target("airline-desk", "http", "https://desk.internal"),
        Target("inbox", "file", "/srv/inbox"),
        Target("warehouse", "sql", "sqlite:////srv/late.db"),
    )
    assert (found.credentials, found.values_missing, found.findings) == ((), (), ())


def test_a_secret_reference_is_listed_as_a_credential_and_not_as_an_address() -> None:
    desk = b'{credential: "env:DESK", base_url: "https://desk.internal"}'
    found = describe_in_environment(settings(**{'{base_url: "https://desk.internal"}': desk}))
    assert found.credentials == ("env:DESK",)
    assert found.targets[0].address == "https://desk.internal"


def test_values_that_expressions_name_and_nobody_set_are_missing() -> None:
    process = (
        FILES[PATH]
        .replace(
            b"at: time_hour\n",
            b"at: $environment.values.zone & $environment.values.`a b`\n",
        )
        .replace(b"tell each airline once", b"see $environment.values.unread")
    )
    assert describe_in_environment(settings(), process).values_missing == ("a b", "zone")


def test_a_value_of_a_field_that_is_called_description_is_missed_too() -> None:
    process = FILES[PATH].replace(b"at: time_hour\n", b"description: $environment.values.text\n")
    assert describe_in_environment(settings(), process).values_missing == ("text",)


def test_an_environment_without_an_address_is_told_by_its_findings() -> None:
    bare = settings().replace(b'"inbox":{"root":"/srv/inbox"}', b'"inbox":{}')
    (finding,) = describe_in_environment(bare).findings
    assert (finding.file, finding.where, finding.what) == (
        "environments/dev.yaml",
        "connections.inbox",
        "root is missing",
    )


def test_an_effect_is_told_by_its_path_through_a_process_that_is_called() -> None:
    files = {
        "processes/outer.yaml": b"""\
molecule: 2
process: outer
steps:
  - {id: inner, type: call, process: inner}
""",
        "processes/inner.yaml": b"""\
molecule: 2
process: inner
trigger: {type: called}
steps:
  - {id: keep, type: table.put, table: t, key: k, value: v}
""",
        "environments/dev.yaml": b"environment: dev\n",
    }
    (built,) = package.build(files, "dev", REGISTRY).versions
    (effect,) = version_description.of_package(built.package, REGISTRY, LIMITS).effects
    assert (effect.step, effect.type) == ("inner/keep", "table.put")
    assert isinstance(effect, EffectStep)


def test_each_connection_lists_the_steps_that_use_it() -> None:
    assert described().steps_by_connection == {
        "inbox": ["trigger"],
        "warehouse": ["late/store"],
        "airline-desk": ["late/tell", "late/tell/ask"],
    }
