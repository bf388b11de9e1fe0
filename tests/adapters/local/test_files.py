"""The folder of a local cluster is complete, private and kept."""

import asyncio
import errno
import hashlib
import json
import os
import socket
import ssl
from pathlib import Path

import pytest
import yaml

from molecule.cli.client.failures import Failure
from molecule.cli.install import node_enrollment
from molecule.cli.local import cluster_folder, local_cluster, node_log, node_processes, serve
from molecule.cli.local.cluster_folder import Layout, LocalNode
from molecule.cli.local.local_cluster import LocalCluster, LocalClusterError
from molecule.cli.local.node_processes import ProcessIdentity
from molecule.cli.local.serve import node_config
from molecule.config import NodeConfig


def config_of(folder: Path, node: str) -> NodeConfig:
    path = folder / node / "config.yaml"
    return node_config(yaml.safe_load(path.read_text()), {}, source=str(path))


def test_every_node_gets_a_valid_configuration(tmp_path: Path) -> None:
    place = cluster_folder.create(tmp_path, Layout(nodes=3))
    configs = [config_of(tmp_path, node.id) for node in place.nodes]
    assert [config.id for config in configs] == ["n1", "n2", "n3"]
    assert {config.voters for config in configs} == {("n1", "n2", "n3")}
    ports = {config.rpc for config in configs} | {config.http for config in configs}
    assert len(ports) == 6


def test_keys_and_token_are_readable_by_their_owner_alone(tmp_path: Path) -> None:
    cluster_folder.create(tmp_path, Layout(nodes=1))
    secrets = ["ca.key", "admin-token", "master.key", "n1/node.key", "n1/gateway.key"]
    assert [(tmp_path / name).stat().st_mode & 0o077 for name in secrets] == [0] * len(secrets)


def test_nodes_know_only_the_digest_of_the_token(tmp_path: Path) -> None:
    place = cluster_folder.create(tmp_path, Layout(nodes=1))
    kept = (tmp_path / "admin-token.sha256").read_text()
    assert kept == hashlib.sha256(place.token.encode()).hexdigest()


def test_the_context_file_has_the_addresses_ca_and_api_token(tmp_path: Path) -> None:
    place = cluster_folder.create(tmp_path, Layout(nodes=3))
    context = json.loads((tmp_path / "context.json").read_text())
    assert context["urls"] == [node.url for node in place.nodes]
    assert Path(context["token_file"]).read_text().strip() == place.token
    assert ssl.create_default_context(cafile=context["ca"]).get_ca_certs()


def test_the_cluster_is_found_again(tmp_path: Path) -> None:
    assert cluster_folder.create(tmp_path, Layout(nodes=3)) == cluster_folder.load(tmp_path)


def test_a_peer_can_be_dialled_by_another_address(tmp_path: Path) -> None:
    cluster_folder.create(tmp_path, Layout(nodes=3, peers={"n1": {"n2": "127.0.0.1:1"}}))
    dialled = {peer.id: peer.rpc for peer in config_of(tmp_path, "n1").peers}
    others = {peer.id: peer.rpc for peer in config_of(tmp_path, "n3").peers}
    assert dialled["n2"] == "127.0.0.1:1"
    assert others["n2"] == config_of(tmp_path, "n2").rpc


def test_a_folder_without_a_cluster_says_how_to_start_one(tmp_path: Path) -> None:
    with pytest.raises(LocalClusterError, match="molecule up"):
        LocalCluster.at(tmp_path)


def test_ports_are_counted_from_the_first(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    # Nobody listens here, so it does not matter who has them: clusters of other tests, say.
    monkeypatch.setattr(cluster_folder, "_check_ports_free", lambda _ports: None)
    place = cluster_folder.create(tmp_path, Layout(nodes=2, first_port=7000))
    assert [node.http for node in place.nodes] == ["127.0.0.1:7000", "127.0.0.1:7002"]


def test_ports_of_a_node_that_is_down_are_given_to_nobody() -> None:
    """A kernel takes those for callers, and for whoever asks for any port, from 32768 on."""
    ports = cluster_folder.free_ports(50, first=None)
    assert len(set(ports)) == 50
    assert all(1024 < port < 32_768 for port in ports)


def test_a_newcomer_gets_a_name_that_no_folder_has(tmp_path: Path) -> None:
    made = cluster_folder.create(tmp_path, Layout(nodes=3))
    cluster_folder.remove_from_node_list(made.folder, "n1")
    assert [node.id for node in cluster_folder.load(tmp_path).nodes] == ["n2", "n3"]
    place = cluster_folder.next_node(tmp_path, node="", host="127.0.0.1", first_port=None)
    assert place.id == "n4"
    with pytest.raises(ValueError, match="n2 already exists"):
        cluster_folder.next_node(tmp_path, node="n2", host="127.0.0.1", first_port=None)


def test_a_list_that_cannot_be_written_leaves_the_old_one(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Without it nobody finds the nodes of this folder, nor their ports."""
    made = cluster_folder.create(tmp_path, Layout(nodes=3))

    def full(_descriptor: int) -> None:
        raise OSError(errno.ENOSPC, os.strerror(errno.ENOSPC))

    monkeypatch.setattr(os, "fsync", full)
    with pytest.raises(OSError, match="No space left"):
        cluster_folder.remove_from_node_list(made.folder, "n1")
    assert cluster_folder.load(tmp_path) == made


def test_a_node_whose_pid_file_cannot_be_written_is_stopped(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    cluster = LocalCluster(cluster_folder.create(tmp_path, Layout(nodes=1)))
    begun: list[ProcessIdentity] = []

    def full(_node: LocalNode, mark: ProcessIdentity) -> None:
        begun.append(mark)
        raise OSError(errno.ENOSPC, os.strerror(errno.ENOSPC))

    monkeypatch.setattr(local_cluster, "write_pid_file", full)
    with pytest.raises(OSError, match="No space left"):
        cluster.start(cluster.files.nodes[0])
    asyncio.run(node_processes.wait_until_exited(begun[0], within_s=120))


@pytest.mark.parametrize(("folder", "is_kept"), [("/run/user/1000", False), ("/run/shop", True)])
def test_nodes_that_go_on_behind_a_logout_keep_their_sockets(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, folder: str, *, is_kept: bool
) -> None:
    monkeypatch.setenv("XDG_RUNTIME_DIR", folder)
    given: dict[str, str] = {}

    def start(*_: object, environ: dict[str, str], **__: object) -> ProcessIdentity:
        given.update(environ)
        return node_processes.current_process()

    monkeypatch.setattr(node_processes, "start", start)
    cluster = LocalCluster(cluster_folder.create(tmp_path, Layout(nodes=1)))
    cluster.start(cluster.files.nodes[0])
    assert "MOLECULE_NODE_CONFIG" in given
    assert ("XDG_RUNTIME_DIR" in given) == is_kept


def a_newcomer(folder: Path, host: str, **response: object) -> NodeConfig:
    made = cluster_folder.create(folder / "cluster", Layout(nodes=1))
    certificate = made.ca.read_text()
    fields = {
        "cluster": "local",
        "role": "voter",
        "timing_profile": "normal",
        "peers": [{"id": "n1", "rpc": made.nodes[0].rpc}],
        "admin_token_digest": "0" * 64,
        **dict.fromkeys(("ca", "node_certificate", "gateway_certificate"), certificate),
        **response,
    }
    node = cluster_folder.next_node(folder / "own", node="n2", host=host, first_port=7000)
    cluster_folder.write_joined(folder / "own", node, fields, keys={"node": b"", "gateway": b""})
    return config_of(folder / "own", "n2")


def test_a_joining_node_with_a_host_name_listens_on_all_interfaces(tmp_path: Path) -> None:
    """Many machines take their own name for 127.0.1.1, where no other machine comes."""
    joined = a_newcomer(tmp_path, "n2.example.com")
    assert (joined.rpc, joined.http) == ("n2.example.com:7001", "n2.example.com:7000")
    assert (joined.rpc_listen, joined.http_listen) == ("0.0.0.0:7001", "0.0.0.0:7000")


def test_a_joining_voter_gets_the_hub_and_site_settings(tmp_path: Path) -> None:
    hub, site = {"public": ["hub.example.com:443"]}, {"environments": ["prod"]}
    joined = a_newcomer(tmp_path, "n2.example.com", hub=hub, site=site)
    assert (joined.hub.address, joined.hub.listen) == ("n2.example.com:7002", "0.0.0.0:7002")
    assert (joined.hub.public, joined.site.environments) == (("hub.example.com:443",), ("prod",))


def test_a_joining_node_on_loopback_listens_only_on_loopback(tmp_path: Path) -> None:
    joined = a_newcomer(tmp_path, "127.0.0.1")
    assert (joined.rpc_listen, joined.http_listen) == ("", "")


def test_nodes_of_two_clusters_never_share_a_folder(tmp_path: Path) -> None:
    """The second would seal with the master key of the first, and end with its `down`."""
    ours, others = (cluster_folder.create(tmp_path / name, Layout(nodes=1)) for name in ("a", "b"))
    node_enrollment._check_same_cluster(ours.folder, ours.ca.read_text())
    node_enrollment._check_same_cluster(tmp_path / "new", others.ca.read_text())
    with pytest.raises(Failure, match="contains nodes of another cluster"):
        node_enrollment._check_same_cluster(ours.folder, others.ca.read_text())


def test_worker_nodes_dial_the_voters_and_are_no_address_for_callers(tmp_path: Path) -> None:
    made = cluster_folder.create(tmp_path, Layout(nodes=1, worker_nodes=1))
    settings = yaml.safe_load(made.nodes[1].config.read_text())
    assert (settings["role"], [peer["id"] for peer in settings["peers"]]) == ("worker", ["n1"])
    assert "ca_key" not in settings
    context = json.loads((tmp_path / "context.json").read_text())
    assert context["urls"] == [made.nodes[0].url]
    assert [node.role for node in cluster_folder.load(tmp_path).nodes] == ["voter", "worker"]


def test_a_new_cluster_refuses_a_port_that_is_in_use(tmp_path: Path) -> None:
    with socket.create_server((cluster_folder.HOST, 0)) as somebody:
        port = somebody.getsockname()[1]
        with pytest.raises(OSError, match="in use") as refused:
            cluster_folder.create(tmp_path / "new", Layout(nodes=1, first_port=port))

    assert refused.value.filename == f"{cluster_folder.HOST}:{port}"
    assert not (tmp_path / "new").exists()


def test_a_log_excerpt_has_each_error_once_and_no_other_entries(
    tmp_path: Path,
) -> None:
    log = tmp_path / "log.jsonl"
    lines = [
        {"level": "info", "msg": "node_started"},
        {"level": "error", "msg": "storage_failed", "reason": "the disk is full"},
        {"level": "warning", "msg": "node_process_ended"},
        {"level": "error", "msg": "storage_failed", "reason": "the disk is full"},
        {"level": "error", "msg": "node_failed", "exception": "Traceback\n  ...\nValueError: 7"},
    ]
    result = "molecule: node n1 cannot run: a flipped byte"
    log.write_text("\n".join([*map(json.dumps, lines), result]))

    assert node_log.excerpt(log) == (
        "storage_failed: the disk is full\n"
        "node_failed: ValueError: 7\n"
        f"{result}\n"
        f"For details, see {log}"
    )


async def test_a_node_that_ends_again_and_again_is_told_at_once_with_its_last_reasons(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    place = cluster_folder.create(tmp_path / "new", Layout(nodes=1))
    (node,) = place.nodes
    ends = {"msg": "node_process_ended", "exit": "exit code 1"}
    full = {"level": "error", "msg": "storage_failed", "reason": "the disk is full"}
    node.log.parent.mkdir(parents=True, exist_ok=True)
    node.log.write_text("\n".join(map(json.dumps, [full, ends, full, ends, full])))
    assert not node_log.is_crash_looping(node.log, since=0)
    with node.log.open("a") as log:
        log.write("\n" + json.dumps(ends | {"exit": "SIGKILL"}))
        assert not node_log.is_crash_looping(node.log, since=0)
        log.write("\n" + json.dumps(ends))
    cluster = LocalCluster(place)
    monkeypatch.setattr(
        cluster, "running_supervisor", lambda _node: node_processes.current_process()
    )
    monkeypatch.setattr(node_log, "size", lambda _log: 0)
    with pytest.raises(LocalClusterError, match="n1 keeps crashing") as refused:
        await cluster.wait_until_ready(node, within_s=60)
    assert "storage_failed: the disk is full" in str(refused.value)


def test_errors_of_an_earlier_start_are_not_told(tmp_path: Path) -> None:
    log = tmp_path / "log.jsonl"
    log.write_text(json.dumps({"level": "error", "msg": "old"}) + "\n")
    before = node_log.size(log)
    with log.open("a") as more:
        more.write(json.dumps({"level": "error", "msg": "new"}) + "\n")
    assert node_log.excerpt(log, since=before) == f"new\nFor details, see {log}"


def test_a_log_without_errors_is_told_by_its_end(tmp_path: Path) -> None:
    log = tmp_path / "log.jsonl"
    assert node_log.excerpt(log) == f"The node wrote no log to {log}."
    log.write_text('{"level": "info", "msg": "node_started"}\n')
    assert (
        node_log.excerpt(log) == f'Last lines of {log}:\n{{"level": "info", "msg": "node_started"}}'
    )


def test_an_existing_voter_becomes_a_hub_once_and_keeps_its_comments(tmp_path: Path) -> None:
    (node,) = cluster_folder.create(tmp_path, Layout(nodes=1)).nodes
    node.config.write_text(f"# mine\n{node.config.read_text()}")
    assert [cluster_folder.make_hub(node) for _ in range(2)] == [True, False]
    assert node.config.read_text().startswith("# mine")
    assert serve.load_config(node.config, {}).hub is not None
