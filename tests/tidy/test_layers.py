"""The import graph obeys the tables of tests/tidy/layers.md."""

import pytest

from tests.tidy import layers
from tests.tidy.source import ROOT, Source, assert_none, sources

PAGE = """
| layer | duty | packages | sideways | never |
|---|---|---|---|---|
| 0 | nouns | `model` `config` | `config` → `model` | |
| 1 | contract | `component` | | |
| 2 | pure | `cluster` `scheduler` | `scheduler` → `cluster` | |
| 3 | components | `steps` | | `cluster` |
| 4 | adapters | `raft` `storage` `sdk` | | |
| 5 | node | `node` `sdk_connectors` | | |
| 7 | command line | `cli` | `cli.local.local_cluster` → `raft` | `node` `raft` |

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


def test_the_tree_obeys_the_page() -> None:
    rules = layers.read((ROOT / layers.PAGE).read_text(encoding="utf-8"))
    assert_none(layers.violations(rules, sources("molecule")))


def test_the_page_places_every_package_that_exists() -> None:
    rules = layers.read((ROOT / layers.PAGE).read_text(encoding="utf-8"))
    named = {package for layer in rules.layers for package in layer.packages}
    existing = {
        source.module.split(".")[1] for source in sources("molecule") if "." in source.module
    }
    assert existing <= {package.split(".")[0] for package in named} | {"wire"}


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
        ("molecule/cli/local/local_cluster.py", "from molecule.raft import files"),
        ("molecule/node/leader/service.py", "from molecule.scheduler import plan"),
        ("molecule/raft/runtime/driver.py", "from molecule.raft.protocol import replica"),
    ],
)
def test_the_rule_lets_allowed_imports_pass(path: str, text: str) -> None:
    assert sample(path, text) == []


def test_a_page_without_the_table_is_refused() -> None:
    with pytest.raises(ValueError, match="no table"):
        layers.read("# Architecture\n")


def test_a_duplicate_layer_is_rejected() -> None:
    row = "| 2 | pure | `cluster` `scheduler` | `scheduler` → `cluster` | |\n"
    with pytest.raises(ValueError, match="twice"):
        layers.read(PAGE.replace(row, row + row))
