"""The import graph obeys the tables of tests/tidy/layers.md."""

import re
from dataclasses import replace

import pytest

from tests.tidy import layers
from tests.tidy.source import ROOT, Source, assert_none, imports, sources

PAGE = """
| layer | duty | packages | never |
|---|---|---|---|
| 0 | nouns | `model` < `config` | |
| 1 | contract | `component` | |
| 2 | pure | `wire` < `cluster` < `scheduler` | |
| 3 | components | `steps` < `connector_base` < `sdk` < `connectors` | `wire` `cluster` |
| 4 | adapters | `raft` `storage` | |
| 5 | node | `node` < `hybrid` | |
| 6 | test kit | `sdk.testing` | |
| 7 | command line | `cli` | `node` `raft` |
| 8 | programs | `__main__` | |

| package | sub-packages |
|---|---|
| `raft` | `core` `protocol` `runtime` |
| `steps` | `transform` |
| `connectors` | `file` `http` |
| `sdk` | `testing` |
| `node` | `leader` `wiring` |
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
    assert existing | {"wire", layers.TEST_KIT} == {*rules().places, layers.MIGRATIONS}


def test_the_picture_shows_each_package_in_its_layer() -> None:
    picture = (ROOT / "docs/images/layers.svg").read_text(encoding="utf-8")
    shown = {
        name: int(layer)
        for layer, group in re.findall(r'<g id="layer-(\d+)">(.*?)</g>', picture, re.DOTALL)
        for name in re.findall(r'class="package"[^>]*>([\w.]+)<', group)
    }
    minor = {"serve", "forkserver", "nursery", "__main__"}
    assert shown == {name: at.layer for name, at in rules().places.items() if name not in minor}


def test_the_architecture_page_names_only_code_that_exists() -> None:
    page = (ROOT / "docs/internals/architecture.md").read_text(encoding="utf-8")
    features = page.partition("## Where each feature lives")[2].partition("\n## ")[0]
    paths = re.findall(r"`(?:molecule/)?([\w./]*)`", features)
    assert "steps/sync" in paths
    paths += re.findall(r"`molecule/([\w./]+)`", page)
    assert [path for path in paths if not (ROOT / "molecule" / path).exists()] == []


def test_not_even_the_test_kit_of_the_sdk_imports_a_connector() -> None:
    names = {item.name for one in sources("molecule/sdk") for item in imports(one)}
    assert {name for name in names if name.startswith("molecule.connectors")} == set()


def test_each_exempt_connector_needs_its_exemption() -> None:
    page = rules()
    strict = replace(page, sub_packages={})
    found = layers.violations(strict, sources("molecule/connectors"))
    in_need = {re.split(r"[/.]", violation)[2] for violation in found}
    assert set(page.sub_packages["connectors"]) - in_need == set()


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
        ("molecule/connectors/crm.py", "from molecule.model.errors import StepError"),
        ("molecule/connectors/crm.py", "from molecule import config, sdk"),
        ("molecule/connectors/crm.py", "def load():\n    import molecule.wire.v1.door_pb2"),
        ("molecule/connectors/crm.py", "from molecule.connectors.http import request"),
        ("molecule/connectors/crm/api.py", "from molecule.connectors.erp import connector"),
        ("molecule/connectors/crm/api.py", "from molecule.connector_base.support import tls"),
        ("molecule/connectors/crm/api.py", "from molecule.sdk.testing import run_step"),
        ("molecule/connectors/http/request.py", "from molecule.connectors.crm import api"),
        ("molecule/node/process.py", "from molecule.connectors import crm"),
        ("molecule/node/process.py", "from molecule.sdk import testing"),
        ("molecule/sdk/http.py", "from molecule.connectors.http import request"),
        ("molecule/sdk/http.py", "from molecule.node import process"),
        ("molecule/connector_base/tls.py", "from molecule import sdk"),
        ("molecule/model/ids.py", "if TYPE_CHECKING:\n    from molecule.config import Limits"),
        ("molecule/node/process.py", "from molecule.raft.__main__ import main"),
        ("molecule/node/leader/service.py", "from molecule.hybrid import routing"),
        ("molecule/hybrid/link/uplink.py", "from molecule.node.wiring import startup"),
        ("molecule/hybrid/link/uplink.py", "from molecule.node import runtime"),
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
        ("molecule/connectors/crm.py", "from molecule import sdk"),
        ("molecule/connectors/crm.py", "from molecule.sdk.http import JsonApi"),
        ("molecule/connectors/crm/api.py", "from molecule.connectors.crm import connector"),
        ("molecule/connectors/crm/api.py", "import crm_library, pysyncobj"),
        ("molecule/connectors/http/request.py", "from molecule.model.errors import StepError"),
        ("molecule/node/process.py", "from molecule.connectors.http import request"),
        ("molecule/sdk/testing/builders.py", "from molecule.node import process"),
        ("molecule/raft/core/pysyncobj_adapter.py", "import pysyncobj"),
        ("molecule/raft/__main__.py", "from molecule.node import process"),
        ("molecule/node/wiring/hybrid.py", "from molecule.hybrid import routing"),
        ("molecule/hybrid/link/uplink.py", "from molecule.node.leader import service"),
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
        layers.read(PAGE.replace("`hybrid` | |", f"`hybrid` `{name}` | |"))
