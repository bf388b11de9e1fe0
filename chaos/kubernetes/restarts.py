"""Operations that replace the pods of a running cluster."""

import json
from typing import Final

from chaos.kubernetes import images
from chaos.kubernetes.namespace import expect, wait_for
from chaos.kubernetes.operation import nothing_installed
from chaos.kubernetes.release import NAME, TIMEOUT, VOTERS, Release, is_ready
from molecule import __version__
from molecule.client import routes

_CPU_LIMIT: Final = "voters.resources.limits.cpu"


async def delete_leader(release: Release) -> str:
    """Delete the leader's pod."""
    leader = (await release.namespace.view("cluster", "status"))["leader"]
    await release.namespace.kubectl("delete", "pod", leader)
    await release.wait_until_ready()
    return f"{leader} was replaced"


async def rollout_restart(release: Release) -> str:
    """Restart all voters, as the guide describes."""
    before = await release.voter_uids()
    owners = (f"statefulset/{NAME}", f"deployment/{NAME}-updater")
    await release.namespace.kubectl("rollout", "restart", *owners)
    await release.wait_for_updater()
    return await _expect_replaced(release, before)


async def change_values(release: Release) -> str:
    """Change a setting, and remove any CPU limit."""
    before = await release.voter_uids()
    slots = release.values.get("voters.slots", 128) + 1
    await release.apply({"voters.slots": slots, _CPU_LIMIT: None})
    return await _expect_replaced(release, before)


async def add_extension(release: Release) -> str:
    """Change to an image with an extension, and to the regulated profile."""
    before = await release.voter_uids()
    changes = {"image.tag": release.images.extended, "settings.security.profile": "regulated"}
    await release.apply(changes)
    async with release.namespace.api() as api:
        listing = await api.get_from_any(routes.LIST_COMPONENTS.path())
    expect(f"{images.EXTENSION}." in json.dumps(listing), "the nodes lack the extension's steps")
    return f"{await _expect_replaced(release, before)}, and have the extension's steps"


async def apply_repeatedly(release: Release) -> str:
    """Apply unchanged manifests three times, as a GitOps controller does."""
    before = await release.voter_uids()
    for _ in range(3):
        await release.apply({})
    (owner,) = await release.namespace.items("statefulsets")
    is_unchanged = owner["status"]["updatedReplicas"] == len(VOTERS)
    expect(is_unchanged and await release.voter_uids() == before, "a voter is being replaced")
    return "no pod was replaced"


async def delete_all_voters(release: Release) -> str:
    """Delete all voters at once."""
    before = await release.voter_uids()
    await release.namespace.kubectl("delete", "pod", *VOTERS)
    await release.wait_until_ready()
    return await _expect_replaced(release, before)


async def delete_all_under_cpu_limit(release: Release) -> str:
    """Delete all voters, whose successors may use half a core each."""
    await release.apply({_CPU_LIMIT: "500m"}, wait=False)
    observed = await delete_all_voters(release)
    await release.wait_for_updater()
    return observed


async def evict_all_voters(release: Release) -> str:
    """Evict all voters, as a drain of their machine does. Only one eviction may succeed."""
    namespace, refused = release.namespace, 0
    for name in VOTERS:
        eviction = {"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": name}}
        path = f"--raw=/api/v1/namespaces/{namespace.name}/pods/{name}/eviction"
        words = ("create", path, "--filename=-")
        result = await namespace.kubectl(*words, stdin=json.dumps(eviction), check=False)
        refused += "disruption budget" in result.stderr
    expect(refused == len(VOTERS) - 1, f"{refused} evictions were refused")
    await release.wait_until_ready()
    return f"the disruption budget refused {refused} evictions"


async def lose_volume(release: Release) -> str:
    """Give a voter an empty volume."""
    namespace, name = release.namespace, VOTERS[1]
    await namespace.kubectl("delete", "pvc", f"data-{name}", "--wait=false")
    await namespace.kubectl("delete", "pod", name)
    await release.wait_until_ready()

    async def votes() -> bool:
        return sorted((await namespace.view("cluster", "status"))["voters"]) == list(VOTERS)

    await wait_for(votes, f"{name} to vote again")
    return f"{name} rejoined without help"


async def scale_workers(release: Release) -> str:
    """Add two worker nodes, and remove them again."""
    namespace = release.namespace
    await release.apply({"workers.replicas": 2})
    nodes = (await namespace.view("cluster", "status"))["nodes"]
    up = {each["id"] for each in nodes if each["up"]}
    workers = await release.pods("worker")
    expect(len(up & workers.keys()) == 2, f"the nodes that are up are {sorted(up)}")
    await release.apply({"workers.replicas": None})
    await namespace.kubectl("wait", "--for=delete", *(f"pod/{each}" for each in workers), TIMEOUT)
    return "two workers joined and left"


async def install_last_release(release: Release) -> None:
    """Install the last release with its own chart."""
    await nothing_installed(release)
    values = {"image.tag": release.images.last_release}
    chart = images.last_release_source() / "helm" / "molecule"
    await release.apply({**await release.new_values(), **values}, chart=chart)
    await release.deploy_shop()


async def upgrade(release: Release) -> str:
    """Upgrade the chart and the image, and finalize the upgrade."""
    before = await release.voter_uids()
    await release.apply({"image.tag": release.images.current})
    await _expect_replaced(release, before)
    await release.namespace.molecule("upgrade", "finalize", "--yes", "--reason=test")
    return f"{release.images.last_release} became {__version__}, and was finalized"


async def _expect_replaced(release: Release, before: set[str]) -> str:
    pods = (await release.pods()).values()
    is_new = [is_ready(each) and each["metadata"]["uid"] not in before for each in pods]
    expect(sum(is_new) == len(VOTERS), f"the wait ended with {sum(is_new)} new and ready voters")
    return "all voters were replaced"
