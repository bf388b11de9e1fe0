"""The pods of a rendered chart as plain processes: no container, else their own words.

Commands, environment, settings, probes and `preStop` are those of the manifests. Only paths lie in
a folder for each pod, and addresses lead to this machine. What must stay true: nothing is added
that the chart does not say, or a test would show what no user has.
"""

import base64
import os
import re
import signal
import ssl
import subprocess
import sys
from collections.abc import Mapping
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, Final

import httpx2

from molecule.cli.install import kubernetes_secrets
from molecule.cli.local import cluster_folder, process_sessions
from molecule.cli.local.process_sessions import ProcessIdentity
from tests.helm.chart import Manifest, one
from tests.tidy.source import ROOT

_OURS: Final = re.compile(r"/(etc|run|var/lib)/molecule")
_PORTS: Final = {"https": 7443, "rpc": 7400}


@dataclass
class Pods:
    """All pods of a release in one folder."""

    folder: Path
    manifests: list[Manifest]
    secrets: dict[str, Mapping[str, bytes]]
    ports: dict[str, dict[int, int]] = field(default_factory=dict)

    @classmethod
    def of(cls, folder: Path, manifests: list[Manifest]) -> "Pods":
        """With secrets as the job of the chart makes them."""
        job = one(manifests, "Job")["spec"]["template"]["spec"]["containers"][0]["command"]
        options = dict(word[2:].split("=", 1) for word in job if word.startswith("--"))
        secrets: dict[str, Mapping[str, bytes]] = {
            options["authority"]: kubernetes_secrets.authority(options["cluster"]),
            options["master-key"]: kubernetes_secrets.master_key(),
            options["admin-token"]: kubernetes_secrets.admin_token(),
        }
        (folder / "bin").mkdir(parents=True)
        program = folder / "bin" / "molecule"
        program.write_text(f'#!/bin/sh\nexec "{sys.executable}" -m molecule "$@"\n')
        program.chmod(0o755)
        pods = cls(folder, manifests, secrets)
        voters = one(manifests, "StatefulSet")
        name = voters["metadata"]["name"]
        count = voters["spec"]["replicas"]
        # All at once: two that are asked for one by one may be the same.
        found = iter(cluster_folder.free_ports(count * len(_PORTS), first=None))
        for ordinal in range(count):
            pods.ports[f"{name}-{ordinal}"] = {port: next(found) for port in _PORTS.values()}
        return pods

    @property
    def token(self) -> str:
        """Of the administrator."""
        return next(each["token"] for each in self.secrets.values() if "token" in each).decode()

    @property
    def authority(self) -> str:
        """The name of its secret."""
        return next(name for name, each in self.secrets.items() if "tls.crt" in each)

    def pod(self, name: str, kind: str) -> "Pod":
        """One pod of the `StatefulSet` or the `Deployment`, with its files in place."""
        spec = one(self.manifests, kind)["spec"]["template"]["spec"]
        pod = Pod(self, name, spec)
        pod.mount()
        return pod

    def local(self, text: str, pod: str) -> str:
        """The same text with paths of this pod's folder and addresses of this machine."""
        text = _OURS.sub(lambda path: f"{self.folder}/{pod}{path[0]}", text)
        for name, ports in self.ports.items():
            for port, here in ports.items():
                text = re.sub(rf"\b{name}\.[a-z0-9.-]+:{port}\b", f"127.0.0.1:{here}", text)
        for port, here in self.ports.get(pod, {}).items():
            text = text.replace(f"0.0.0.0:{port}", f"127.0.0.1:{here}")
        return text


@dataclass
class Pod:
    """One pod. `start` runs its init container first, as the kubelet does."""

    pods: Pods
    name: str
    spec: Manifest
    mark: ProcessIdentity | None = None

    @property
    def url(self) -> str:
        """Where its gateway answers."""
        return f"https://127.0.0.1:{self.pods.ports[self.name][_PORTS['https']]}"

    @property
    def log(self) -> Path:
        """What its processes wrote."""
        return self.pods.folder / f"{self.name}.log"

    def mount(self) -> None:
        """Every volume where the containers have it."""
        sources = {volume["name"]: volume for volume in self.spec["volumes"]}
        containers = [*self.spec["initContainers"], *self.spec["containers"]]
        for mount in (mount for each in containers for mount in each["volumeMounts"]):
            place = self.pods.folder / self.name / mount["mountPath"].lstrip("/")
            place.mkdir(parents=True, exist_ok=True)
            for file, content in self._content(sources.get(mount["name"], {})).items():
                (place / file).write_bytes(content)

    def _content(self, volume: Manifest) -> Mapping[str, bytes]:
        if "secret" in volume:
            secret = self.pods.secrets[volume["secret"]["secretName"]]
            items = volume["secret"].get("items") or [{"key": key, "path": key} for key in secret]
            return {item["path"]: secret[item["key"]] for item in items}
        if "configMap" in volume:
            settings = one(self.pods.manifests, "ConfigMap", volume["configMap"]["name"])["data"]
            return {
                name: self.pods.local(text, self.name).encode() for name, text in settings.items()
            }
        return {}

    def environ(self, container: Manifest) -> dict[str, str]:
        """Of a container; from this machine only what finds the program."""
        found = {
            "PATH": f"{self.pods.folder / 'bin'}:{os.environ['PATH']}",
            "PYTHONPATH": str(ROOT),
        }
        for each in container["env"]:
            told = each.get("value")
            if told is None:
                assert each["valueFrom"] == {"fieldRef": {"fieldPath": "metadata.name"}}
                told = self.name
            found[each["name"]] = self.pods.local(told, self.name)
        return found

    def command(self, container: Manifest) -> list[str]:
        """Its command; Kubernetes puts in variables of the form `$(NAME)`."""
        environ = self.environ(container)
        words = [
            re.sub(r"\$\((\w+)\)", lambda name: environ[name[1]], word)
            for word in container["command"]
        ]
        return [self.pods.local(word, self.name) for word in words]

    def prepare(self) -> None:
        """Run the init containers to their end."""
        for container in self.spec["initContainers"]:
            self._run(self.command(container), container)

    def execute(self, command: str) -> str:
        """As `kubectl exec` does in a pod that is prepared; what it said."""
        words = [self.pods.local(word, self.name) for word in command.split()]
        return self._run(words, self.spec["containers"][0])

    def start(self) -> None:
        """Run the init containers to their end, then the node."""
        self.prepare()
        node = self.spec["containers"][0]
        command = self.command(node)
        command[0] = str(self.pods.folder / "bin" / command[0])
        self.mark = process_sessions.start(command, log=self.log, environ=self.environ(node))

    def pre_stop(self) -> str:
        """Run it as the kubelet does, which puts in no variables; what it said."""
        node = self.spec["containers"][0]
        command = [
            self.pods.local(word, self.name)
            for word in node["lifecycle"]["preStop"]["exec"]["command"]
        ]
        return self._run(command, node)

    def _run(self, command: list[str], container: Manifest) -> str:
        done = subprocess.run(
            command,
            env=self.environ(container),
            capture_output=True,
            text=True,
            check=False,
            timeout=self.spec["terminationGracePeriodSeconds"],
        )
        assert done.returncode == 0, done.stderr
        return done.stderr

    def stop(self) -> None:
        """SIGTERM for the first process, as the kubelet sends it."""
        assert self.mark is not None
        process_sessions.send_signal(self.mark, self.mark.pid, signal.SIGTERM)

    def kill(self) -> None:
        """End whatever is left."""
        if self.mark is not None:
            process_sessions.signal_all(self.mark, signal.SIGKILL)

    async def probe(self, kind: str, client: httpx2.AsyncClient) -> bool:
        """What the kubelet would find now."""
        assert self.mark is not None
        assert process_sessions.is_running(self.mark), self.log.read_text()
        told: dict[str, Any] = self.spec["containers"][0][kind]["httpGet"]
        assert (told["scheme"], told["port"]) == ("HTTPS", "https")
        try:
            return (await client.get(f"{self.url}{told['path']}")).is_success
        except httpx2.TransportError:
            return False

    def client(self) -> httpx2.AsyncClient:
        """A person's client, with the authority of the cluster and the admin token."""
        authority = self.pods.secrets[self.pods.authority]
        trust = ssl.create_default_context(cadata=authority["tls.crt"].decode())
        trust.verify_flags &= ~ssl.VERIFY_X509_STRICT
        return httpx2.AsyncClient(
            base_url=self.url,
            verify=trust,
            trust_env=False,
            timeout=300.0,
            headers={"authorization": f"Bearer {self.pods.token}"},
        )


def decoded(secret: Manifest) -> dict[str, bytes]:
    """The content of a secret as the API server gives it."""
    return {key: base64.b64decode(value) for key, value in secret["data"].items()}
