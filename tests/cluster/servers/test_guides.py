"""Run every command of the server, firewall and backup guides on empty servers.

Only TOKEN is replaced, with a join token that an earlier command printed.
"""

import contextlib
import json
import re
import shutil
import ssl
import uuid
from pathlib import Path

import httpx2
import pytest
import yaml

from chaos.namespaces import ROUTER
from molecule.rpc.pki import certificates
from tests.cluster.servers.hosts import Hosts, empty_hosts, wait_until
from tests.tidy.source import ROOT

pytestmark = [pytest.mark.server, pytest.mark.cluster]

PROCESS = """\
molecule: 2
process: count
owner: you@example.com
trigger: {type: manual}
steps:
  - {id: count, type: map, to: {letters: $length(name)}}
"""
KEYS = "cd /etc/molecule; cat master.key ca.key ca.pem admin-token"
MAIN_PID = "systemctl show --property=MainPID molecule"
RESTORE = "molecule server restore /mnt/backups --master-key master.key --host s1.example.com"


class Guides:
    def __init__(self, hosts: Hosts) -> None:
        self.hosts = hosts
        self.tokens: list[str] = []
        self.history: list[str] = []
        self.sections: dict[str, list[tuple[str, str]]] = {}
        for page in ("servers", "firewalls", "backup"):
            text = (ROOT / "docs" / "operations" / f"{page}.md").read_text("utf-8")
            for section in re.split(r"\n##+ ", text):
                for language, block in re.findall(r"```(\w*)\n(.*?)```", section, re.DOTALL):
                    if language != "yaml":
                        before, *parts = re.split(r"# On (.*)\n", block)
                        assert not before, "name the server above each command"
                        steps = self.sections.setdefault(section.partition("\n")[0], [])
                        steps += zip(parts[::2], parts[1::2], strict=True)
        ((_, self.unpack),) = self.sections.pop("Unpacking the release")

    def provide(self, host: str) -> None:
        if host not in self.hosts.running:
            self.hosts.boot(host)
            self.hosts.run(host, self.unpack)

    def follow(self, heading: str) -> None:
        for host, written in self.sections.pop(heading):
            self.provide(host)
            self.history.append(re.sub("TOKEN", lambda _: self.tokens.pop(0), written))
            self.tokens += re.findall(r"mjt_\S+", self.hosts.run(host, self.history[-1]))


class Operator:
    """Follows the guides, and checks the result from outside the servers."""

    def __init__(self, hosts: Hosts, client: httpx2.Client, tls: ssl.SSLContext) -> None:
        self.hosts, self.client, self.tls, self.guides = hosts, client, tls, Guides(hosts)
        self.keys = ""
        self.submitted = 0

    def get(self, host: str, path: str, *, port: int = 7443, scheme: str = "https") -> dict:
        """Return the response, or nothing unless it is a success."""
        url = f"{scheme}://{self.hosts.network.address(host)}:{port}{path}"
        with contextlib.suppress(httpx2.TransportError):
            response = self.client.get(url, extensions={"sni_hostname": f"{host}.example.com"})
            if response.is_success:
                return response.json()
        return {}

    def cluster(self, host: str = "n2") -> dict:
        return self.get(host, "/api/v1/cluster")

    def nodes_up(self) -> set[str]:
        return {node["id"] for node in self.cluster().get("nodes", ()) if node["up"]}

    def submit_through_proxy(self, *sizes: int) -> None:
        for size in sizes:
            response = self.client.post(
                f"https://{self.hosts.network.address('lb')}/api/v1/executions?wait=30s",
                json={"process": "count", "input": {"name": "x" * size}},
                headers={"idempotency-key": uuid.uuid4().hex},
            )
            assert response.status_code == 200, response.text
            assert f'"letters":{size}}}' in response.text
            self.submitted += 1

    def wait_for_proxy(self, *nodes: str) -> None:
        def answering() -> set[str | None]:
            return {self.get("lb", "/readyz", port=443).get("node") for _ in range(8)}

        wait_until(lambda: answering() == set(nodes), f"the proxy to use only {nodes}")

    def check_voters(self) -> None:
        assert self.cluster()["voters"] == ["n1", "n2", "n3"]
        for host in ("n1", "n2", "n3"):
            assert self.hosts.run(host, KEYS) == self.keys
            settings = yaml.safe_load(self.hosts.run(host, "cat /etc/molecule/node.yaml"))
            assert settings["backup"] == {"to": "/mnt/backups"}
            assert settings["security"] == {"profile": "regulated"}
            owner = self.hosts.run(host, f"stat -c %U /proc/$({MAIN_PID} --value)")
            assert owner == "molecule\n"

    def create_cluster(self) -> None:
        run = self.hosts.run
        self.guides.follow("Creating the cluster")
        self.keys = run("n1", KEYS)
        self.tls.load_verify_locations(cadata=run("n1", "cat /etc/molecule/ca.pem"))
        self.client.headers["authorization"] = f"Bearer {self.keys.split()[-1]}"
        for host, script in zip(("n1", "n2"), self.guides.history, strict=False):
            process = run(host, MAIN_PID)
            assert run(host, f"{script}{MAIN_PID}") == process
        other = "molecule server create other --host n2.example.com"
        assert "already set up as n2" in run("n2", other, fails=True)
        self.check_voters()
        self.hosts.path("n1", "count.yaml").write_text(PROCESS)
        run("n1", "mkdir -p x/processes x/environments; mv count.yaml x/processes")
        self.hosts.path("n1", "x/environments/prod.yaml").write_text("environment: prod")
        run("n1", "molecule apply -f x --environment prod")

    def add_worker_and_standby(self) -> None:
        self.guides.follow("Adding worker nodes")
        assert not {"ca.key", "admin-token", "gateway.pem"} & set(
            self.hosts.run("w1", "ls /etc/molecule").split()
        )
        self.guides.provide("s1")
        self.give_master_key("s1")
        wait_until(lambda: list(self.hosts.folder.glob("backups/*.backup")), "the first backup")
        assert "is reachable" in self.hosts.run("s1", f"/opt/molecule/bin/{RESTORE}", fails=True)
        assert not self.hosts.run("s1", "ls -A /etc /var/lib | grep molecule || id molecule || :")
        self.guides.follow("Adding a standby")
        wait_until(lambda: self.nodes_up() == {"n1", "n2", "n3", "w1", "s1"}, "all nodes")

    def give_master_key(self, host: str) -> None:
        self.hosts.path(host, "master.key").write_text(self.keys.split()[0] + "\n")

    def start_prometheus_and_nginx(self) -> None:
        path = self.hosts.path
        self.guides.follow("Load balancers and reverse proxies")
        self.guides.provide("lb")
        shutil.copytree(path("n2", "generated"), path("lb", "generated"))
        ca = certificates.create_authority("public")
        names = ("lb.example.com", self.hosts.network.address("lb"))
        pair = certificates.issue_gateway(ca, cluster="public", name="lb", addresses=names)
        path("lb", "public.pem").write_bytes(pair.certificate_pem + pair.key_pem)
        self.tls.load_verify_locations(cadata=ca.certificate_pem.decode())
        self.guides.follow("Prometheus")
        self.guides.follow("nginx")
        self.wait_for_proxy("n1", "n2", "n3")
        self.submit_through_proxy(1, 2, 2_000_000)

    def replace_first_server(self) -> None:
        self.hosts.run("n2", "molecule cluster transfer n2")
        wait_until(lambda: self.cluster("n3").get("leader") == "n2", "the new leader")
        self.hosts.destroy("n1")
        self.hosts.network.cut("lb", "n1")
        self.submit_through_proxy(3, 4, 5, 6)
        self.hosts.run("lb", "systemctl stop nginx")
        self.guides.follow("HAProxy")
        self.wait_for_proxy("n2", "n3")
        self.submit_through_proxy(7, 2_000_000)
        self.hosts.network.heal()
        wait_until(lambda: self.nodes_up() == {"n2", "n3", "w1", "s1"}, "the loss of n1")
        self.guides.follow("Replacing a server")
        self.check_voters()
        self.wait_for_proxy("n1", "n2", "n3")

    def check_prometheus(self) -> None:
        def ask(path: str) -> str:
            return json.dumps(self.get("lb", f"/api/v1/{path}", port=9090, scheme="http"))

        query = "query?query=sum(max_over_time(up[1h]))"
        wait_until(lambda: '"5"' in ask(query), "a scrape of each node")
        assert "QuorumAtRisk" in ask("rules")

    def restore_on_empty_servers(self) -> None:
        self.guides.follow("Scheduling backups")
        self.guides.follow("Verifying backups")
        self.check_prometheus()
        self.hosts.destroy("n1", "n2", "n3", "w1", "s1")
        self.guides.provide("n1")
        self.give_master_key("n1")
        steps = self.guides.sections["Restoring a backup"]
        assert sum(script.count("\n") for _, script in steps) <= 5
        self.guides.follow("Restoring a backup")
        self.check_voters()
        self.wait_for_proxy("n1", "n2", "n3")
        self.submit_through_proxy(8)
        wait_until(lambda: self.cluster("n3").get("accepted") == self.submitted, "all executions")

    def recover_from_one_survivor(self) -> None:
        self.guides.follow("Restarts and maintenance")
        self.hosts.destroy("n1", "n2", "lb")
        self.guides.follow("Disaster recovery after losing a majority")
        self.guides.follow("Manual set-up")
        wait_until(lambda: self.cluster("n3").get("voters") == ["n3"], "the recovered cluster")
        assert self.cluster("n3")["accepted"] == self.submitted
        self.tls.load_verify_locations(cadata=self.hosts.run("m1", "cat lab/ca.pem"))
        wait_until(lambda: self.get("m1", "/readyz"), "the manually installed node")


def test_the_guides_work_as_written_on_empty_servers(tmp_path: Path) -> None:
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    with (
        empty_hosts(tmp_path, ("n1", "n2", "n3", "w1", "s1", "m1", "lb")) as hosts,
        hosts.network.entered(ROUTER),
        httpx2.Client(verify=tls, trust_env=False, timeout=60) as client,
    ):
        operator = Operator(hosts, client, tls)
        operator.create_cluster()
        operator.add_worker_and_standby()
        operator.start_prometheus_and_nginx()
        operator.replace_first_server()
        operator.restore_on_empty_servers()
        operator.recover_from_one_survivor()
        assert not operator.guides.sections, "these commands were not run"
