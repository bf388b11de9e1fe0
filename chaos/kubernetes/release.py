"""Install, change and remove the chart's release, with Helm or as a GitOps controller would."""

import base64
import copy
import json
from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, Final

import yaml

from chaos.kubernetes.images import Images
from chaos.kubernetes.namespace import WITHIN_S, Namespace, wait_for

NAME: Final = "molecule"
CHART: Final = Path(__file__).parents[2] / "helm" / "molecule"
FILES_CLAIM: Final = "files"
VOTERS: Final = tuple(f"{NAME}-{ordinal}" for ordinal in range(3))
TIMEOUT: Final = f"--timeout={WITHIN_S:.0f}s"
_SHOP: Final = Path(__file__).with_name("shop")
_OF_RELEASE: Final = f"--selector=app.kubernetes.io/instance={NAME}"
_UNFINISHED: Final = "--field-selector=status.phase!=Succeeded,status.phase!=Failed"
_KINDS: Final = (
    "statefulsets,deployments,jobs,services,configmaps,serviceaccounts,roles,rolebindings,"
    "poddisruptionbudgets,networkpolicies"
)


def is_ready(pod: Any) -> bool:
    """Return whether a pod is ready and not being deleted."""
    conditions = {each["type"]: each["status"] for each in pod["status"].get("conditions", ())}
    return conditions.get("Ready") == "True" and "deletionTimestamp" not in pod["metadata"]


@dataclass(slots=True)
class Release:
    """The only release in a namespace, and the values that it was last given."""

    namespace: Namespace
    images: Images
    values: dict[str, Any] = field(default_factory=dict)
    """The values by dotted path. It is empty while nothing is installed."""
    uses_helm: bool = True
    """False if the manifests come from `helm template` and are applied with kubectl."""
    is_serving: bool = False
    """Whether the cluster runs, with the shop's processes."""
    _backup_claims: int = 0

    async def new_values(self, *, is_for_one_machine: bool = True) -> dict[str, Any]:
        """Return the values of a new cluster, with a backup location that none has used."""
        self._backup_claims += 1
        claim = f"backups-{self._backup_claims}"
        await self.namespace.create_shared_claim(claim)
        local = yaml.safe_load((CHART / "values-local.yaml").read_text(encoding="utf-8"))
        return {
            **dict(_flattened(local) if is_for_one_machine else ()),
            "image.repository": self.images.repository,
            "image.tag": self.images.current,
            "backup.to": "/backups",
            "backup.existingClaim": claim,
            "volumes": [{"name": "files", "persistentVolumeClaim": {"claimName": FILES_CLAIM}}],
            "volumeMounts": [{"name": "files", "mountPath": "/files"}],
        }

    async def apply(
        self, changes: Mapping[str, Any], *, chart: Path = CHART, wait: bool = True
    ) -> None:
        """Install or upgrade the release. A value of None removes an earlier one."""
        merged = {**self.values, **copy.deepcopy(dict(changes))}
        self.values = {path: value for path, value in merged.items() if value is not None}
        words, values = (NAME, str(chart), "--values=-"), _nested(self.values)
        if self.uses_helm:
            waiting = ("--wait", TIMEOUT) if wait else ()
            await self.namespace.helm("upgrade", "--install", *words, *waiting, stdin=values)
            return
        manifests = await self.namespace.helm("template", *words, "--skip-tests", stdin=values)
        await self.namespace.kubectl("apply", "--filename=-", stdin=manifests.stdout)
        if wait:
            await self.wait_for_updater()

    async def wait_for_updater(self) -> None:
        """Wait until all voters are up to date, as the chart's notes advise."""
        await self.namespace.kubectl("rollout", "status", f"deployment/{NAME}-updater", TIMEOUT)

    async def deploy_shop(self) -> None:
        """Deploy the processes that the traffic calls."""
        await self.namespace.molecule("apply", "-f", str(_SHOP), "--environment=prod")
        self.is_serving = True

    async def uninstall(self, *, keep_volumes: bool = False) -> dict[str, Any]:
        """Remove the release except for its Secrets, and return its values."""
        values, self.values, self.is_serving = self.values, {}, False
        if self.uses_helm:
            await self.namespace.helm("uninstall", NAME, "--ignore-not-found")
        else:
            await self.namespace.kubectl("delete", _KINDS, _OF_RELEASE)

        async def has_no_pods() -> bool:
            return not await self.namespace.items("pods", _OF_RELEASE, _UNFINISHED)

        await wait_for(has_no_pods, "the release's pods to stop")
        if not keep_volumes:
            await self.namespace.kubectl("delete", "pvc", _OF_RELEASE, TIMEOUT)
        return values

    async def pods(self, component: str = "voter") -> dict[str, Any]:
        """Return the pods of a component by name."""
        selector = f"{_OF_RELEASE},app.kubernetes.io/component={component}"
        pods = await self.namespace.items("pods", selector)
        return {each["metadata"]["name"]: each for each in pods}

    async def voter_uids(self) -> set[str]:
        """Return the UIDs of the voters' pods, which change when a pod is replaced."""
        return {each["metadata"]["uid"] for each in (await self.pods()).values()}

    async def wait_until_ready(self) -> None:
        """Wait until all voters are ready."""

        async def all_are_ready() -> bool:
            ready = sum(map(is_ready, (await self.pods()).values()))
            return bool(ready == self.values.get("voters.replicas", len(VOTERS)))

        await wait_for(all_are_ready, "all voters to be ready")

    async def ca(self) -> str:
        """Return the certificate of the cluster's CA."""
        path = r"--output=jsonpath={.data.tls\.crt}"
        secret = await self.namespace.kubectl("get", "secret", f"{NAME}-authority", path)
        return base64.b64decode(secret.stdout).decode()


def _flattened(tree: Mapping[str, Any], prefix: str = "") -> Iterator[tuple[str, Any]]:
    for name, value in tree.items():
        if isinstance(value, Mapping):
            yield from _flattened(value, f"{prefix}{name}.")
        else:
            yield f"{prefix}{name}", value


def _nested(values: Mapping[str, Any]) -> str:
    """Return a values file for values by dotted path."""
    tree: dict[str, Any] = {}
    for path, value in values.items():
        *parents, name = path.split(".")
        branch = tree
        for parent in parents:
            branch = branch.setdefault(parent, {})
        branch[name] = value
    return json.dumps(tree)
