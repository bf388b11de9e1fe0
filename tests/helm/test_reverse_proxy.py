"""The documented nginx configuration, in a real nginx in front of a node."""

import re
import tempfile
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path

import pytest

from tests.connectors import programs
from tests.helm.chart import render
from tests.helm.pods import Pod, Pods
from tests.helm.test_pods import ready
from tests.tidy.source import ROOT

pytestmark = [pytest.mark.server, pytest.mark.cluster]


@asynccontextmanager
async def nginx_in_front_of(pod: Pod) -> AsyncIterator[str]:
    """Run nginx with the documented snippet, changing only its addresses and paths."""
    page = (ROOT / "docs" / "operations" / "firewalls.md").read_text("utf-8")
    (snippet,) = re.findall(r"```nginx\n(.*?)```", page, re.DOTALL)

    def arguments(folder: Path, port: int) -> tuple[str, ...]:
        local = re.sub(r"n\d\.example\.org:7443", pod.url.removeprefix("https://"), snippet)
        for documented, here in {
            "listen 443": f"listen 127.0.0.1:{port}",
            "molecule.example.org": "localhost",
            "/etc/nginx/public": pod.pods.local("/run/molecule/gateway", pod.name),
            "/etc/nginx/molecule-ca.pem": pod.pods.local(
                "/etc/molecule-secrets/ca/ca.pem", pod.name
            ),
        }.items():
            local = local.replace(documented, here)
        kinds = ("client_body", "proxy", "fastcgi", "uwsgi", "scgi")
        paths = "".join(f"{kind}_temp_path {folder};" for kind in kinds)
        (folder / "conf").write_text(
            f"daemon off; master_process off; pid {folder}/pid; events {{}}\n"
            f"http {{ access_log off; {paths}\n{local}}}"
        )
        return ("-e", "stderr", "-c", str(folder / "conf"))

    async with programs.running("nginx", "nginx-light", arguments, programs.accepts) as nginx:
        yield f"https://127.0.0.1:{nginx.port}"


async def test_the_documented_nginx_configuration_reaches_a_node() -> None:
    values = {"voters": {"replicas": 1, "founders": 1}, "settings": {"timing_profile": "relaxed"}}
    with tempfile.TemporaryDirectory(prefix="pods-") as folder:
        pod = Pods.of(Path(folder), render(values)).pod("molecule-0", "StatefulSet")
        try:
            pod.start()
            async with pod.client() as client, nginx_in_front_of(pod) as url:
                await ready([pod], client)
                response = await client.get(f"{url}/api/v1/cluster")
                assert (response.status_code, response.json()["voters"]) == (200, ["molecule-0"])
                # The body exceeds nginx's default limit, so only the node can give this error.
                large = {"process": "missing", "input": "x" * 2_000_000}
                response = await client.post(
                    f"{url}/api/v1/executions", json=large, headers={"idempotency-key": "k"}
                )
                assert response.status_code == 404, response.text
        finally:
            pod.kill()
