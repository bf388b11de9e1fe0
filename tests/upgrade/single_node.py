"""Run a node from any release's source, and use it through the CLI and the REST API."""

import base64
import contextlib
import hashlib
import json
import os
import secrets
import shutil
import signal
import socket
import ssl
import subprocess
import sys
import time
from collections.abc import Callable, Iterable, Iterator, Mapping
from pathlib import Path
from typing import Any, Final

import httpx2

from molecule.cli.local import ca_files, cluster_folder
from tests.fakes import accepted_repeats
from tests.upgrade import releases

_TIMEOUT_S: Final = 120
_CLUSTER: Final = "compatibility"
_MASTER_KEY: Final = base64.b64encode(b"test-only-key-not-a-real-secret!").decode()
"""Fixed, because the recorded data directory holds a dummy credential encrypted with it."""


def wait_for[T](poll: Callable[[], T | None], what: str) -> T:
    """Call `poll` until it returns a true value, and return that value."""
    deadline = time.monotonic() + _TIMEOUT_S
    while not (result := poll()):
        assert time.monotonic() < deadline, f"timed out waiting for {what}"
        time.sleep(0.05)
    return result


class Api:
    """A client for one node. Paths are relative to `/api/v1/` unless they start with a slash."""

    def __init__(
        self, client: httpx2.Client, process: subprocess.Popen[bytes], source: Path, log: Path
    ) -> None:
        self._client, self._process, self._log = client, process, log
        self.release = releases.release_of(source)
        """The release that the node runs, or None for the current source."""
        self.language = 2 if self.release in (None, *releases.since("0.8.0")) else 1
        """The language version in which the scenarios write processes for this node."""

    def wait_until_ready(self) -> None:
        """Wait until the node serves requests, and fail early if it exits."""

        def is_ready() -> bool:
            assert self._process.poll() is None, f"the node exited:\n{self._log.read_text()}"
            try:
                return self._client.get("/readyz").is_success
            except httpx2.TransportError:
                return False

        wait_for(is_ready, f"the node to be ready; see {self._log}")

    def kill(self) -> None:
        """Crash the node with all its processes."""
        if self._process.poll() is None:
            os.killpg(self._process.pid, signal.SIGKILL)
            self._process.wait()

    def finalize(self) -> None:
        """Activate the current rules. A release that opens its own data has nothing to finalize."""
        if self.release is None:
            assert not self.get("upgrade")["final"], "only an operator may finalize"
            wait_for(lambda: self.send("POST", "upgrade/finalize", {}).is_success, "finalizing")
            wait_for(lambda: self.get("upgrade")["final"], "the upgrade to be final")

    def held_processes(self) -> list[str]:
        """Return the processes that the preflight names as held until a new version is applied."""
        checks = self.get("upgrade/preflight")["checks"]
        return sorted(one["check"].split()[0] for one in checks if "it is held" in one["told"])

    def send(
        self, method: str, path: str, body: Any = None, *, key: str = "", token: str = ""
    ) -> httpx2.Response:
        """Return the response, repeating the request while the node is unavailable.

        A body of bytes is sent as JSON text.
        """
        url = path if path.startswith("/") else f"/api/v1/{path}"
        headers = {"idempotency-key": key} if key else {}
        if token:
            headers["authorization"] = f"Bearer {token}"
        content = None
        if isinstance(body, bytes):
            content, body, headers["content-type"] = body, None, "application/json"

        def attempt() -> httpx2.Response | None:
            response = self._client.request(
                method, url, content=content, json=body, headers=headers
            )
            return None if response.status_code == 503 else response

        response = wait_for(attempt, f"{method} {url}")
        is_refused = path.startswith("apply?") and not response.is_success
        # The files of an earlier release need the upgrade step for writes without a key.
        if is_refused and (files := accepted_repeats.after(response.text, body["files"])):
            return self.send(method, path, {"files": files}, key=key, token=token)
        return response

    def call(self, method: str, path: str, body: object = None, **headers: str) -> Any:
        """Return the JSON response to a request that must succeed."""
        response = self.send(method, path, body, **headers)
        assert response.is_success, f"{method} {path}: {response.status_code} {response.text}"
        return response.json()

    def apply(
        self,
        environment: str,
        steps: Mapping[str, object],
        *,
        triggers: Mapping[str, object] = {},
        connections: Mapping[str, tuple[str, object]] = {},
    ) -> None:
        """Deploy processes by name. Each connection is a connector and its settings."""
        files: dict[str, object] = {
            f"processes/{name}.yaml": {
                "molecule": self.language,
                "process": name,
                "trigger": triggers.get(name, {"type": "manual"}),
                "steps": body,
            }
            for name, body in steps.items()
        }
        for name, (connector, _) in connections.items():
            files[f"connections/{name}.yaml"] = {"connection": name, "connector": connector}
        files[f"environments/{environment}.yaml"] = {
            "environment": environment,
            "triggers": dict.fromkeys(triggers, "on"),
            "connections": {name: settings for name, (_, settings) in connections.items()},
        }
        texts = {path: json.dumps(content) for path, content in files.items()}
        self.call("POST", f"apply?environment={environment}", {"files": texts})

    def get(self, path: str) -> Any:
        """Return the JSON response to a GET request."""
        return self.call("GET", path)

    def wait_for_state(self, execution: str, state: str) -> None:
        """Wait until an execution is in this state, and fail early if it ends in another."""

        def reached() -> bool:
            current = self.get(f"executions/{execution}")
            assert current["state"] in {state, "PENDING", "ASSIGNED", "WAITING"}, current
            return bool(current["state"] == state)

        wait_for(reached, f"execution {execution} to be {state}")


@contextlib.contextmanager
def running_node(
    source: Path,
    folder: Path,
    *,
    now_ms: int | None = None,
    settings: Mapping[str, object] = {},
    variables: Mapping[str, str] = {},
    prepare: str = "",
    kill: bool = False,
    ca_of: Path | None = None,
    wait: bool = True,
) -> Iterator[Api]:
    """Run a node on `folder/data` with new certificates, token and ports; stop it gracefully.

    `now_ms` sets the node's wall clock at startup. `settings` and `variables` are added to its
    configuration and environment. `prepare` is a `molecule` command to run before it starts.
    With `kill`, the node crashes at the end instead. `ca_of` is the folder of another node of the
    same cluster. A voter that needs others for a majority is started without `wait`.
    """
    folder.mkdir(parents=True, exist_ok=True)
    environ = {
        name: value
        for name, value in releases.environ(source).items()
        if not name.startswith("MOLECULE_")
    }
    environ.update(variables)
    command = [sys.executable, "-m", "molecule"]
    token = secrets.token_urlsafe(32)
    address = _write_config(folder, token, settings)
    # The node would not start with the invalid value in the file, so this also tests overrides.
    environ["MOLECULE_HEADROOM__RESERVE_BYTES_MIN"] = "65536"
    if now_ms is not None:
        environ["MOLECULE_CLOCK_OFF_BY_MS"] = str(now_ms - time.time_ns() // 1_000_000)
    _issue_certificates(folder, str(settings.get("id", "n1")), ca_of)
    if prepare:
        result = subprocess.run(
            [*command, *prepare.split()],
            cwd=folder,
            env=environ,
            capture_output=True,
            text=True,
            check=False,
            timeout=_TIMEOUT_S,
        )
        assert result.returncode == 0, result.stdout + result.stderr
    log = folder / "node.log"
    with (
        log.open("wb") as output,
        httpx2.Client(
            base_url=f"https://{address}",
            verify=ssl.create_default_context(cafile=folder / "ca.pem"),
            headers={"authorization": f"Bearer {token}"},
            timeout=_TIMEOUT_S,
            trust_env=False,
        ) as client,
    ):
        process = subprocess.Popen(
            [*command, "serve", "--config", "config.yaml"],
            cwd=folder,
            env=environ,
            stdout=output,
            stderr=output,
            start_new_session=True,
        )
        api = Api(client, process, source, log)
        try:
            if wait:
                api.wait_until_ready()
            yield api
        finally:
            if kill:
                api.kill()
            _stop(process)


def restore_command(
    folder: Path, options: str = "--latest", *, source: Path = releases.ROOT
) -> str:
    """Return the command that restores the newest backup in `folder/backups`."""
    files = (folder / "backups").iterdir()
    backup = max(path.name for path in files if path.suffix not in (".log", ".ledger", ".settings"))
    if source == releases.ROOT and not any((folder / "backups").glob("*.ledger")):
        options += " --allow-missing-ledger"
    return f"cluster restore backups/{backup} --config config.yaml {options}"


def free_address() -> str:
    """Return a loopback address that no other test uses."""
    return f"127.0.0.1:{cluster_folder.free_ports(1, first=None, reserve=True)[0]}"


def exclusive_port(port: int) -> socket.socket:
    """Listen on a loopback port once it is free. That is a lock which ends with its process."""

    def listen() -> socket.socket | None:
        try:
            return socket.create_server(("127.0.0.1", port))
        except OSError:
            return None

    return wait_for(listen, f"port {port} to be free")


@contextlib.contextmanager
def recorded_ports(lock: int, ports: Iterable[int]) -> Iterator[None]:
    """Reserve the ports that a recorded log names as its members' addresses."""
    with exclusive_port(lock):
        for port in ports:
            # No node may dial a port on which another program listens.
            exclusive_port(port).close()
        yield


@contextlib.contextmanager
def moved_to(recorded: Path, systems: Path, lock: int) -> Iterator[None]:
    """Keep the folder `systems` at the path that recorded connections name."""
    with exclusive_port(lock):
        if recorded.exists():  # An earlier run was killed.
            shutil.rmtree(recorded)
        shutil.move(systems, recorded)
        try:
            yield
        finally:
            shutil.move(recorded, systems)


def _issue_certificates(folder: Path, node: str, ca_of: Path | None) -> None:
    ca, key = folder / "ca.pem", folder / "ca.key"
    if ca_of is not None:
        for path in (ca, key):
            shutil.copy(ca_of / path.name, path)
    elif not ca.exists():
        ca_files.create_ca(_CLUSTER, folder)
    subject = ca_files.CertificateSubject(_CLUSTER, node, ("127.0.0.1",))
    ca_files.issue_new(ca_files.load_ca(ca, key), subject, folder / "n1")


def _write_config(folder: Path, token: str, settings: Mapping[str, object]) -> str:
    """Write the node's configuration and return its HTTPS address."""
    http, rpc = free_address(), free_address()
    config = {
        "cluster": _CLUSTER,
        "id": "n1",
        "data": "data",
        "http": http,
        "rpc": rpc,
        "tls": {"ca": "ca.pem", "certificate": "n1/node.pem", "key": "n1/node.key"},
        "http_tls": {"ca": "ca.pem", "certificate": "n1/gateway.pem", "key": "n1/gateway.key"},
        "admin_token_file": "admin-token.sha256",
        "master_key": "file:master.key",
        "timing_profile": "relaxed",
        # A nearly full disk must not cause an early purge or put a large reserve file in `data`.
        "headroom": {
            "reserve_percent": 0,
            "reserve_bytes_min": 0,
            "purge_early_percent": 98,
            "documents_refused_percent": 99,
            "submissions_refused_percent": 100,
        },
        **settings,
    }
    for name, text in {
        "config.yaml": json.dumps(config),
        "admin-token.sha256": hashlib.sha256(token.encode()).hexdigest(),
        "master.key": _MASTER_KEY,
    }.items():
        (folder / name).write_text(text)
        (folder / name).chmod(0o600)
    return http


def _stop(process: subprocess.Popen[bytes]) -> None:
    process.terminate()
    try:
        process.wait(_TIMEOUT_S)
    except subprocess.TimeoutExpired:
        os.killpg(process.pid, signal.SIGKILL)
        process.wait()
        raise
