"""Reach a Helm release from outside Kubernetes, with the Secrets and port forwards of `kubectl`.

Invariant: the admin token stays in memory, and the forwarded ports listen only on loopback.
"""

import atexit
import base64
import functools
import json
import re
import shutil
import socket
import subprocess
import tempfile
import threading
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, Final

from molecule.client.errors import ContextError

SCHEME: Final = "kubernetes:"
_TARGET: Final = re.compile(r"(?P<namespace>[a-z0-9][a-z0-9-]*)?(?:/(?P<name>[a-z0-9.-]+))?")
_HOST: Final = "127.0.0.1"
_HTTPS_PORT: Final = 7443
_KUBECTL_TIMEOUT_S: Final = 30.0
_RESTART_AFTER_S: Final = 1.0


@dataclass(frozen=True, slots=True)
class ForwardedRelease:
    """The local URLs of a release's voters, its CA certificate, and its admin token if known."""

    urls: tuple[str, ...]
    ca: Path
    token: str | None = field(repr=False)


@functools.cache
def connect(source: str) -> ForwardedRelease:
    """Forward the voters of `kubernetes:[NAMESPACE][/NAME]` until the program exits."""
    target = _TARGET.fullmatch(source.removeprefix(SCHEME))
    if target is None:
        raise _unusable(source, "the form is not valid", f"write {SCHEME}NAMESPACE[/RELEASE]")
    kubectl = _Kubectl(source, target["namespace"])
    owner = _find_voters(kubectl, target["name"])
    volumes = {each["name"]: each for each in owner["spec"]["template"]["spec"]["volumes"]}
    if "gateway" in volumes:
        raise _unusable(
            source,
            "the release has a certificate for its public name, so it cannot be reached as "
            "localhost",
            "sign in with: molecule login --url URL --ca FILE",
        )
    ca = kubectl.read_secret(volumes["ca"], "tls.crt")
    token = kubectl.read_secret(volumes["admin-token"], "token")
    name = owner["metadata"]["name"]
    forwards = [_PortForward(kubectl, f"{name}-{n}") for n in range(owner["spec"]["replicas"])]
    listening = [each.wait_until_listening() for each in forwards]
    if not any(listening):
        why = "; ".join(each.error for each in forwards) or "the release has no voters"
        raise _unusable(source, why, "see whether the pods run with: kubectl get pods")
    folder = Path(tempfile.mkdtemp(prefix="molecule-context-"))
    atexit.register(shutil.rmtree, folder, ignore_errors=True)
    (folder / "ca.pem").write_bytes(ca)
    urls = tuple(f"https://{_HOST}:{each.port}" for each in forwards)
    return ForwardedRelease(urls, folder / "ca.pem", token.decode().strip() or None)


class _Kubectl:
    """Runs `kubectl` in its current context."""

    def __init__(self, source: str, namespace: str | None) -> None:
        program = shutil.which("kubectl")
        if program is None:
            raise _unusable(source, "kubectl is not installed", "install it, or add it to PATH")
        self.source = source
        self.command = [program, *([f"--namespace={namespace}"] if namespace else [])]

    def get(self, *arguments: str) -> Any:
        """Return the objects that `kubectl get` finds."""
        hint = "check kubectl's current context, and your access to the namespace"
        try:
            result = subprocess.run(  # noqa: S603 - the names are validated or from Kubernetes
                [*self.command, "get", *arguments, "--output=json"],
                capture_output=True,
                check=False,
                timeout=_KUBECTL_TIMEOUT_S,
            )
        except subprocess.TimeoutExpired:
            raise _unusable(self.source, "Kubernetes does not respond", hint) from None
        if result.returncode:
            raise _unusable(self.source, _last_line(result.stderr), hint)
        return json.loads(result.stdout)

    def read_secret(self, volume: Any, key: str) -> bytes:
        """Return a value of the Secret behind a pod's volume, or nothing if it lacks the key."""
        if "projected" in volume:
            name = volume["projected"]["sources"][0]["secret"]["name"]
        else:
            name = volume["secret"]["secretName"]
        return base64.b64decode(self.get("secret", name)["data"].get(key, ""))


def _find_voters(kubectl: _Kubectl, name: str | None) -> Any:
    """Return the StatefulSet of the named release, or of the namespace's only one."""
    owners = kubectl.get("statefulsets", "--selector=app.kubernetes.io/name=molecule")["items"]
    releases = {each["metadata"]["labels"]["app.kubernetes.io/instance"]: each for each in owners}
    if name in releases or (name is None and len(releases) == 1):
        return releases[name] if name else owners[0]
    if not releases:
        why, hint = "the namespace has no Molecule release", "find it with: helm list -A"
    else:
        why = f"the namespace has the releases {', '.join(sorted(releases))}"
        hint = f"choose one with {SCHEME}NAMESPACE/RELEASE"
    raise _unusable(kubectl.source, why, hint)


class _PortForward:
    """Keeps one local port forwarded to a pod, also after the pod has been replaced."""

    def __init__(self, kubectl: _Kubectl, pod: str) -> None:
        with socket.create_server((_HOST, 0)) as placeholder:
            self.port: int = placeholder.getsockname()[1]
        self.error = f"the port forward to {pod} did not start"
        ports = f"{self.port}:{_HTTPS_PORT}"
        self._command = [*kubectl.command, "port-forward", f"--address={_HOST}", pod, ports]
        self._is_listening = False
        self._has_tried, self._is_stopped = threading.Event(), threading.Event()
        self._lock = threading.Lock()
        self._process: subprocess.Popen[bytes] | None = None
        atexit.register(self._stop)
        threading.Thread(target=self._run, daemon=True).start()

    def wait_until_listening(self) -> bool:
        """Wait for the first attempt, and return whether the port is forwarded."""
        self._has_tried.wait(_KUBECTL_TIMEOUT_S)
        return self._is_listening

    def _run(self) -> None:
        while process := self._start():
            with process:
                # kubectl logs each connection, and would block if nothing read its output.
                for line in process.stdout or ():
                    if line.startswith(b"Forwarding from"):
                        self._is_listening = True
                        self._has_tried.set()
                    else:
                        self.error = _last_line(line)
            self._is_listening = False
            self._has_tried.set()
            self._is_stopped.wait(_RESTART_AFTER_S)

    def _start(self) -> subprocess.Popen[bytes] | None:
        with self._lock:
            if self._is_stopped.is_set():
                return None
            self._process = subprocess.Popen(  # noqa: S603
                self._command,
                stdin=subprocess.DEVNULL,
                stdout=subprocess.PIPE,
                stderr=subprocess.STDOUT,
            )
            return self._process

    def _stop(self) -> None:
        with self._lock:
            self._is_stopped.set()
            if self._process is not None:
                self._process.terminate()


def _last_line(output: bytes) -> str:
    return output.decode(errors="replace").strip().rpartition("\n")[2]


def _unusable(source: str, why: str, hint: str) -> ContextError:
    return ContextError(f"cannot use the context {source}", why=why, hint=hint, is_usage=True)
