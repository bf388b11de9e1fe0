"""Operations that install Molecule for the first time."""

import asyncio
import sys
from typing import Any, Final

import httpx2
import yaml

from chaos.kubernetes.images import ROOT
from chaos.kubernetes.namespace import CONTAINER_SECURITY, POD_SECURITY, Namespace, expect, wait_for
from chaos.kubernetes.release import NAME, TIMEOUT, VOTERS, Release, is_ready

_COMPOSE_PORTS: Final = (7400, 7443)


async def rescue_with_one_voter(release: Release) -> str:
    """Install with the defaults, and repair that on one machine with `voters.replicas=1`."""
    return await _rescue(release, {"voters.replicas": 1})


async def rescue_with_soft_affinity(release: Release) -> str:
    """Install with the defaults, and repair that on one machine with `antiAffinity=soft`."""
    return await _rescue(release, {"voters.antiAffinity": "soft"})


async def _rescue(release: Release, change: dict[str, Any]) -> str:
    await release.apply(await release.new_values(is_for_one_machine=False), wait=False)
    is_stuck = False

    async def has_formed_or_is_stuck() -> bool:
        nonlocal is_stuck
        pods = (await release.pods()).values()
        log = await release.namespace.kubectl("logs", f"deployment/{NAME}-updater", check=False)
        statuses = [each for pod in pods for each in pod["status"].get("containerStatuses", ())]
        is_stuck = "antiAffinity=soft" in log.stdout and any(each["started"] for each in statuses)
        return is_stuck or sum(map(is_ready, pods)) == len(VOTERS)

    await wait_for(has_formed_or_is_stuck, "the cluster to form, or the updater to explain why not")
    await release.apply(change if is_stuck else {})
    await release.deploy_shop()
    return "the updater named the fix, which worked" if is_stuck else "there were enough machines"


async def first_use(release: Release) -> str:
    """Follow the guide for one machine: install, test, and open the console."""
    namespace = release.namespace
    await release.apply(await release.new_values())
    await namespace.helm("test", NAME)
    status = await namespace.kubectl("exec", VOTERS[0], "--", "molecule", "cluster", "status")
    expect(all(name in status.stdout for name in VOTERS), f"a voter is missing: {status.stdout}")
    await _open_console(namespace)
    await release.deploy_shop()
    return "`helm test`, `cluster status` in a pod and the console worked"


async def _open_console(namespace: Namespace) -> None:
    command = ("-m", "molecule", "console", "--print-url", f"--context={namespace.context}")
    proxy = await asyncio.create_subprocess_exec(
        sys.executable, *command, stdout=asyncio.subprocess.PIPE, stderr=asyncio.subprocess.DEVNULL
    )
    try:
        link = ""
        while proxy.stdout is not None and not link.startswith("http://"):
            link = (await proxy.stdout.readline()).decode()
            expect(link, "`molecule console` printed no link")
        async with httpx2.AsyncClient(follow_redirects=True, trust_env=False) as browser:
            page = await browser.get(link.strip())
            cluster = await browser.get(page.url.join("/api/v1/cluster"))
        expect("<script" in page.text, f"the console's page is missing: {page.text[:200]}")
        expect(cluster.is_success, f"the console is not signed in: {cluster.text[:200]}")
    finally:
        if proxy.returncode is None:
            proxy.terminate()
        await proxy.wait()


async def compose_as_pods(release: Release) -> str:
    """Run the commands of compose.yaml as pods, with a Service for each host name."""
    namespace = release.namespace
    services = yaml.safe_load((ROOT / "compose.yaml").read_text(encoding="utf-8"))["services"]
    image = f"{release.images.repository}:{release.images.current}"
    nodes = sorted(services.keys() - {"files"})
    await namespace.create_shared_claim("compose", app="compose")
    try:
        await namespace.create(
            "Pod", "files", _compose_pod(image, services["files"]), app="compose"
        )
        await namespace.kubectl("wait", "--for=jsonpath={.status.phase}=Succeeded", "pod/files")
        for node in nodes:
            ports = [{"name": f"port-{port}", "port": port} for port in _COMPOSE_PORTS]
            service = {"selector": {"node": node}, "ports": ports, "publishNotReadyAddresses": True}
            await namespace.create("Service", node, service, app="compose")
            pod = _compose_pod(image, services[node])
            await namespace.create("Pod", node, pod, app="compose", node=node)
        pods = [f"pod/{node}" for node in nodes]
        await namespace.kubectl("wait", "--for=condition=Ready", *pods, TIMEOUT)
        command = ("molecule", "cluster", "status", "--context=/cluster/files/context.json")
        status = await namespace.kubectl("exec", nodes[0], "--", *command)
        expect(all(node in status.stdout for node in nodes), f"a node is missing: {status.stdout}")
    finally:
        await namespace.kubectl("delete", "pods,services,pvc", "--selector=app=compose")
    return f"{len(nodes)} nodes passed their health check"


def _compose_pod(image: str, service: Any) -> dict[str, Any]:
    mounts = {"cluster": "/cluster", "data": "/var/lib/molecule", "tmp": "/tmp"}
    container = {
        "name": "molecule",
        "image": image,
        "args": service["command"],
        "securityContext": CONTAINER_SECURITY,
        "volumeMounts": [{"name": name, "mountPath": path} for name, path in mounts.items()],
    }
    if check := service.get("healthcheck"):
        probe = {"exec": {"command": check["test"][1:]}, "periodSeconds": 5, "timeoutSeconds": 10}
        container["readinessProbe"] = probe
    volumes = [
        {"name": "cluster", "persistentVolumeClaim": {"claimName": "compose"}},
        *({"name": name, "emptyDir": {}} for name in ("data", "tmp")),
    ]
    # By default, each mount would make the keys in the shared volume readable by the group.
    security = {**POD_SECURITY, "fsGroupChangePolicy": "OnRootMismatch"}
    return {
        "containers": [container],
        "volumes": volumes,
        "securityContext": security,
        "restartPolicy": "Never",
        "enableServiceLinks": False,
    }
