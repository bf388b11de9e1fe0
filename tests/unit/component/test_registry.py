"""Registry and configuration: what a component may rely on."""

from importlib.metadata import EntryPoint

import pytest

from molecule.component import registry as registries
from molecule.component.config import Config
from molecule.component.registry import Registry, discover, operation, step
from molecule.component.spec import Spec
from molecule.model.effect import Effect
from molecule.model.errors import BrokenInvariant, InvalidConfig, UnknownComponent

OF_CONNECTORS = {
    *("amqp.publish", "kafka.publish", "mqtt.publish", "nats.publish", "redis.publish"),
    *("data.decrypt", "data.encrypt", "data.sign", "data.verify"),
    *("file.delete", "file.list", "file.move", "file.read", "file.write"),
    *("ftp.delete", "ftp.list", "ftp.move", "ftp.read", "ftp.write"),
    *("http.download", "http.paginate", "http.request"),
    *("mail.fetch", "mail.send"),
    *("object.delete", "object.get", "object.list", "object.put"),
    *("sftp.delete", "sftp.list", "sftp.move", "sftp.read", "sftp.write"),
    *("sql.call", "sql.delete", "sql.execute", "sql.insert", "sql.query", "sql.upsert"),
}


@step("elsewhere", Spec(summary="From another package."))
class ThirdPartyStep:
    """A step of somebody else."""


def test_a_class_that_is_not_declared_is_refused() -> None:
    with pytest.raises(InvalidConfig, match="is not declared as a component"):
        Registry().add(int)


def test_a_subclass_is_not_declared_by_its_parent() -> None:
    class Heir(ThirdPartyStep):
        """Declared nowhere."""

    with pytest.raises(InvalidConfig):
        Registry().add(Heir)


def test_the_same_class_twice_is_one_component() -> None:
    registry = Registry()
    registry.add(ThirdPartyStep)
    registry.add(ThirdPartyStep)
    assert [found.type for found in registry.components()] == ["elsewhere"]


def test_an_undeclared_component_is_unknown() -> None:
    for ask in (Registry().step, Registry().connector, Registry().trigger):
        with pytest.raises(UnknownComponent, match="zzz"):
            ask("zzz")


def test_installed_extensions_are_found_by_entry_point(monkeypatch: pytest.MonkeyPatch) -> None:
    point = EntryPoint("elsewhere", f"{__name__}:Elsewhere", registries.ENTRY_POINT_GROUP)
    monkeypatch.setattr(EntryPoint, "load", lambda _: ThirdPartyStep)
    monkeypatch.setattr(registries, "entry_points", lambda group: [point] if group else [])
    assert "elsewhere" in discover(()).steps
    assert "elsewhere" not in discover((), extensions=False).steps


def test_an_extension_that_cannot_be_loaded_is_named(monkeypatch: pytest.MonkeyPatch) -> None:
    point = EntryPoint("crm", "crm_of_ours.gone", registries.ENTRY_POINT_GROUP)
    monkeypatch.setattr(registries, "entry_points", lambda group: [point] if group else [])
    result = r"cannot load the extension crm \(crm_of_ours.gone\): ModuleNotFoundError"
    with pytest.raises(InvalidConfig, match=result):
        discover(())


def test_a_class_without_a_part_of_its_kind_is_refused_by_the_name_of_the_part() -> None:
    @operation("crm.find", Spec(summary="Finds."))
    class Find:
        """Says nothing of its output."""

        effect = Effect.PURE

        def prepare(self) -> None:
            """Nothing."""

        def perform(self) -> None:
            """Nothing."""

    registry = Registry()
    registry.add(Find)
    result = (
        r"crm.find does not implement the operation interface: .*Find is missing default_output"
    )
    with pytest.raises(InvalidConfig, match=result):
        registry.step("crm.find").make()


STEPS = [
    "aggregate",
    "approval",
    "assert",
    "await",
    "branch",
    "cache.get",
    "cache.put",
    "cache.remove",
    "call",
    "collect",
    "combine",
    "data.charset",
    "data.compress",
    "data.decode",
    "data.decompress",
    "data.encode",
    "data.hash",
    "data.replace",
    "decision",
    "dedup",
    "diff",
    "dispatch",
    "filter",
    "foreach",
    "guard",
    "join",
    "log",
    "lookup",
    "map",
    "message",
    "parallel",
    "queue.get",
    "queue.put",
    "raise",
    "repeat",
    "respond",
    "return",
    "route",
    "script",
    "set",
    "sort",
    "split",
    "sql.transform",
    "stop",
    "table.delete",
    "table.get",
    "table.put",
    "try",
    "validate",
    "wait",
]


def test_no_component_that_users_have_is_lost() -> None:
    """More may come; the drawn page of components shows each that does."""
    registry = discover(extensions=False)
    assert OF_CONNECTORS | set(STEPS) <= set(registry.steps)
    brokers = {"amqp", "kafka", "mqtt", "nats", "redis"}
    others = {"data", "file", "ftp", "http", "mail", "object", "sftp", "sql"}
    assert brokers | others <= set(registry.connectors)
    watches = {f"{connector}.watch" for connector in ("file", "ftp", "object", "sftp")}
    others = {"called", "http.listen", "mail", "manual", "process", "queue", "schedule"}
    assert brokers | watches | others <= set(registry.triggers)


def test_one_class_may_be_the_same_operation_of_several_connectors() -> None:
    @operation("north.list", Spec(summary="In the north."))
    @operation("south.list", Spec(summary="In the south."))
    class Listing:
        """Of both."""

    registry = Registry()
    registry.add(Listing)
    assert {name: found.connector for name, found in registry.steps.items()} == {
        "north.list": "north",
        "south.list": "south",
    }


def test_a_component_that_asks_for_what_its_spec_lacks_stops_the_process() -> None:
    config = Config({"name": "x", "empty": None})
    with pytest.raises(BrokenInvariant, match="does not declare"):
        config.text("other")
    with pytest.raises(BrokenInvariant, match="a different kind"):
        config.integer("name")
    with pytest.raises(BrokenInvariant, match="an omitted field as if it were required"):
        config.text("empty")
    assert config.optional_text("empty") is None
