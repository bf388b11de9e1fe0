"""Two releases with the values of the Kubernetes guide form one cluster with a standby."""

import asyncio
import re
from dataclasses import replace
from pathlib import Path

import pytest
import yaml

from tests.helm.chart import render
from tests.helm.pods import Pod, Pods
from tests.helm.test_pods import ready
from tests.ports import free_ports
from tests.tidy.source import ROOT

pytestmark = [pytest.mark.server, pytest.mark.cluster]


def single_pods(folder: Path) -> tuple[Pod, Pod]:
    guide = (ROOT / "docs/operations/kubernetes.md").read_text()
    blocks = re.findall(r"```yaml\n(.*?)```", guide, re.DOTALL)
    primary, standby = (yaml.safe_load(block) for block in blocks if "standby:" in block)
    for values in (primary, standby):
        values["voters"]["replicas"] = values["standby"]["remote"]["replicas"] = 1
        values["settings"] = {"timing_profile": "relaxed"}
    first = Pods.of(folder, render(primary))
    ports = iter(free_ports(4))
    for name in ("molecule-0", "molecule-dc2-0"):
        first.ports[name] = {7400: next(ports), 7443: next(ports)}
    second = replace(first, manifests=render(standby, release="molecule-dc2"), state={})
    return first.pod("molecule-0", "StatefulSet"), second.pod("molecule-dc2-0", "StatefulSet")


async def test_a_standby_release_joins_without_a_command_and_becomes_ready(folder: Path) -> None:
    pods = primary, standby = single_pods(folder)
    try:
        await asyncio.gather(*(asyncio.to_thread(pod.start) for pod in pods))
        async with primary.client() as client:
            await ready(list(pods), client)
            cluster = (await client.get("/api/v1/cluster")).json()
            assert (cluster["voters"], cluster["standby"]) == ([primary.name], [standby.name])
        standby.execute(f"molecule pod check {primary.url} {standby.url}")
    finally:
        for pod in pods:
            pod.kill()
