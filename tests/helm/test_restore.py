"""A backup restored in a pod, as docs/operations/kubernetes.md tells it. No node runs."""

import re
from pathlib import Path

import pytest

from molecule.cli.local import serve
from molecule.node.wiring.startup import open_data
from molecule.offline import replica_reader
from tests.adapters.offline.backups import KEY_TEXT, write_backup
from tests.helm.chart import render
from tests.helm.pods import Pods
from tests.tidy.source import ROOT
from tests.unit.cluster.builders import Replica

pytestmark = pytest.mark.server

PAGE = ROOT / "docs" / "operations" / "kubernetes.md"


async def test_the_first_voter_goes_on_with_the_backup_and_waits_for_nobody(tmp_path: Path) -> None:
    text = re.search(r"kubectl exec molecule-0 -- (molecule cluster restore .*)", PAGE.read_text())
    assert text is not None
    replica = Replica()
    replica.start("runs")
    file = await write_backup(replica, tmp_path / "backups")
    pods = Pods.of(tmp_path / "pods", render({"cluster": "test", "voters": {"founders": 0}}))
    pods.secrets["molecule-master-key"] = {"master.key": KEY_TEXT.encode()}
    pod = pods.pod("molecule-0", "StatefulSet")
    pod.prepare()
    pod.execute(text[1].replace("BACKUP", str(file)))
    place = tmp_path / "pods" / pod.name
    config = serve.load_config(place / "etc" / "molecule" / "molecule-0.yaml", {})
    assert (
        config.join,
        (await replica_reader.read(Path(config.data))).configuration.voter_ids,
    ) == (
        True,
        ("molecule-0",),
    )
    opened = await open_data(config)
    await opened.close()
    # Else it would ask others to be let in, who wait for it.
    assert opened.folder.identity.formation.is_formed
