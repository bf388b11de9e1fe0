"""The import graph obeys the tables of tests/tidy/layers.md."""

import re

import pytest

from tests.tidy import layers
from tests.tidy.source import ROOT, Source, assert_none, imports, sources

PAGE = """
| layer | duty | packages | never |
|---|---|---|---|
| 0 | nouns | `model` < `config` | |
| 1 | contract | `component` | |
| 2 | pure | `wire` < `cluster` < `scheduler` | |
| 3 | components | `steps` `connectors` | `wire` `cluster` |
| 4 | adapters | `raft` `storage` | |
| 5 | node | `node` | |
| 6 | SDK | `sdk` < `sdk_connectors` | |
| 7 | command line | `cli` | `node` `raft` |
| 8 | programs | `__main__` | |

| package | sub-packages |
|---|---|
| `raft` | `core` `protocol` `runtime` |
| `steps` | `transform` |
| `node` | `leader` |
| `cli` | `local` |

| library | only in |
|---|---|
| `pysyncobj` | `raft.core.pysyncobj_adapter` |
"""


def sample(path: str, text: str) -> list[str]:
    return layers.violations(layers.read(PAGE), [Source(path, text)])


def rules() -> layers.Rules:
    return layers.read((ROOT / layers.PAGE).read_text(encoding="utf-8"))


def test_the_tree_obeys_the_page() -> None:
    assert_none(layers.violations(rules(), sources("molecule")))


def test_the_page_places_exactly_the_packages_that_exist() -> None:
    existing = {
        source.module.split(".")[1] for source in sources("molecule") if "." in source.module
    }
    assert existing | {"wire"} == set(rules().places)


def test_the_picture_shows_each_package_in_its_layer() -> None:
    picture = (ROOT / "docs/images/layers.svg").read_text(encoding="utf-8")
    shown = {
        name: int(layer)
        for layer, group in re.findall(r'<g id="layer-(\d+)">(.*?)</g>', picture, re.DOTALL)
        for name in re.findall(r'class="package"[^>]*>(\w+)<', group)
    }
    minor = {"former_paths", "serve", "forkserver", "nursery", "__main__"}
    assert shown == {name: at.layer for name, at in rules().places.items() if name not in minor}


def test_only_the_test_kit_of_the_sdk_imports_an_adapter() -> None:
    place = rules().place
    files = set(sources("molecule/sdk")) - set(sources("molecule/sdk/testing"))
    names = {item.name for one in files for item in imports(one)}
    places = {place(name) for name in names if name.startswith("molecule.")}
    assert {at.package for at in places if at and at.layer > 3} <= {"sdk"}


def test_clients_use_rpc_only_for_certificates_and_to_probe_peers() -> None:
    files = sources("molecule/client", "molecule/cli", "molecule/demo", "molecule/chaos")
    names = {item.name for one in files for item in imports(one)}
    other = re.compile(r"molecule\.rpc\b(?!\.(pki|identity|peer_probe))")
    assert set(filter(other.match, names)) == set()


@pytest.mark.parametrize(
    ("path", "text"),
    [
        ("molecule/cluster/apply.py", "import molecule.raft.protocol.replica"),
        ("molecule/cluster/apply.py", "from molecule.node import leader"),
        ("molecule/cluster/apply.py", "from molecule.scheduler.planner import plan"),
        ("molecule/raft/runtime/driver.py", "from molecule.storage import documents"),
        ("molecule/steps/transform/filter.py", "from molecule.cluster import state"),
        ("molecule/steps/transform/filter.py", "from molecule.wire.v1 import door_pb2"),
        ("molecule/component/spec.py", "import molecule.wire.v1.door_pb2"),
        ("molecule/cli/main.py", "from molecule.raft import files"),
        ("molecule/cli/main.py", "def start():\n    from molecule.node import process"),
        ("molecule/raft/runtime/driver.py", "import pysyncobj"),
        ("molecule/raft/runtime/driver.py", "from pysyncobj.syncobj import SyncObj"),
        ("molecule/sdk_connectors/crm.py", "from molecule.model.errors import StepError"),
        ("molecule/sdk_connectors/crm.py", "from molecule import config, sdk"),
        ("molecule/sdk_connectors/crm.py", "def load():\n    import molecule.wire.v1.door_pb2"),
        ("molecule/sdk_connectors/crm.py", "from molecule.connectors.http import request"),
        ("molecule/sdk/http.py", "from molecule.sdk_connectors import crm"),
        ("molecule/model/ids.py", "if TYPE_CHECKING:\n    from molecule.config import Limits"),
        ("molecule/node/process.py", "from molecule.raft.__main__ import main"),
        ("molecule/elsewhere/thing.py", "x = 1"),
        ("molecule/raft/unlisted/thing.py", "x = 1"),
        ("molecule/raft/protocol/replica.py", "from molecule.raft.runtime import driver"),
    ],
)
def test_the_rule_finds_a_planted_import(path: str, text: str) -> None:
    assert sample(path, text)


@pytest.mark.parametrize(
    ("path", "text"),
    [
        (
            "molecule/scheduler/planner.py",
            "from molecule.cluster.state.cluster_state import ClusterState",
        ),
        ("molecule/cluster/apply.py", "from molecule.cluster import state"),
        ("molecule/cluster/apply.py", "from molecule.wire.v1 import commands_pb2"),
        ("molecule/sdk_connectors/crm.py", "from molecule import sdk"),
        ("molecule/sdk_connectors/crm.py", "from molecule.sdk.http import JsonApi"),
        ("molecule/sdk_connectors/crm.py", "from molecule.sdk_connectors.erp import connector"),
        ("molecule/raft/core/pysyncobj_adapter.py", "import pysyncobj"),
        ("molecule/raft/__main__.py", "from molecule.node import process"),
        ("molecule/node/leader/service.py", "from molecule.scheduler import plan"),
        ("molecule/raft/runtime/driver.py", "from molecule.raft.protocol import replica"),
    ],
)
def test_the_rule_lets_allowed_imports_pass(path: str, text: str) -> None:
    assert sample(path, text) == []


def test_a_page_without_the_table_is_refused() -> None:
    with pytest.raises(ValueError, match="no table"):
        layers.read("# Architecture\n")


def test_no_two_packages_may_import_each_other() -> None:
    page = rules()
    allowed = {
        (one, other)
        for one in page.places
        for other in page.places.keys() - {one}
        if not layers.violations(page, [Source(f"molecule/{one}.py", f"import molecule.{other}")])
    }
    assert ("data", "model") in allowed
    assert allowed & {(other, one) for one, other in allowed} == set()


@pytest.mark.parametrize("name", ["model", "model.codec"])
def test_a_package_cannot_have_a_second_place(name: str) -> None:
    with pytest.raises(ValueError, match="whole package once"):
        layers.read(PAGE.replace("| `node` | |", f"| `node` `{name}` | |"))
