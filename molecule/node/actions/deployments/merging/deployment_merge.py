"""Hold the options and the results of the merges of one deployment request."""

import asyncio
from collections.abc import Awaitable, Callable, Collection, Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass, field
from typing import Any, Final

import orjson

from molecule.access import policy
from molecule.access.grants import Resource
from molecule.access.policy import Actor
from molecule.cluster.state.cluster_state import ClusterState, Deployment
from molecule.config import Limits
from molecule.definition.resources import three_way_merge
from molecule.definition.resources.three_way_merge import Contents, Difference
from molecule.model.errors import Conflict, InvalidProcess
from molecule.model.naming.ids import ProcessName, VersionId
from molecule.model.operations.deployments import EXPORT_FILES, GET_VERSION, MergeArguments
from molecule.node.access.records import saved_tests, version_bases
from molecule.node.access.records.promotion_records import settings_digest
from molecule.node.access.records.saved_tests import SavedTests
from molecule.node.queries.deployed.source_files import SourceQueries
from molecule.wire.v1 import commands_pb2 as c
from molecule.wire.v1 import worker_pb2 as w

_LISTED_MAX: Final = 200
_NAMED_MAX: Final = 10
_VALUE_LENGTH_MAX: Final = 4_000
_QUOTED_LENGTH_MAX: Final = 120


@dataclass(slots=True)
class DeploymentMerge:
    """What one request keeps of others' changes, and where it conflicts with them. Single use."""

    state: Callable[[], ClusterState]
    sources: SourceQueries
    build: Callable[[w.BuildPackage], Awaitable[w.WorkerReply]]
    limits: Limits
    actor: Actor
    environment: str
    options: MergeArguments
    kept: dict[Difference, str] = field(default_factory=dict)
    conflicts: dict[Difference, str] = field(default_factory=dict)
    """Like `kept`, this has the process of each difference, or an empty string."""
    notes: list[str] = field(default_factory=list)
    files: dict[str, str] = field(default_factory=dict)
    """The files of an edit that the merge has changed."""
    repository: Mapping[str, bytes] = field(default_factory=dict)
    repository_settings: bytes = b""
    """A repository's own settings, before the merge."""
    unmerged: dict[str, w.BuiltVersion] = field(default_factory=dict)
    """A repository's own version of each process that was merged."""
    triggers: dict[str, bool] = field(default_factory=dict)
    """The switches that stay as the console has set them."""
    marks: list[c.AccessChange] = field(default_factory=list)
    tests: dict[str, SavedTests] = field(default_factory=dict)
    is_outdated: bool = False
    _settings: str = field(init=False)
    _active: dict[str, tuple[str, bool]] = field(init=False)

    def __post_init__(self) -> None:
        self._settings, self._active = self._observe()

    def _observe(self) -> tuple[str, dict[str, tuple[str, bool]]]:
        deployed = self.state().deployed_in(self.environment)
        active = {str(each.process): (str(each.version), each.trigger_on) for each in deployed}
        return settings_digest(self.state(), self.environment), active

    def fingerprint(self) -> bytes:
        """Return what the result depends on besides the author's files, to key a cache."""
        return orjson.dumps([self.actor.subject, self.options, self._settings, self._active])

    @property
    def has_base(self) -> bool:
        """Whether the request says what it started from."""
        return "base_files" in self.options or "base_version" in self.options

    @property
    def settings_path(self) -> str:
        """The path of the environment's file."""
        return f"environments/{self.environment}.yaml"

    async def stated(self, settings: bytes) -> bytes:
        """Return the built settings with only the addresses that the request itself brings.

        An edit repeats the stored addresses, so only those that it changes count.
        """
        built = orjson.loads(settings)
        if self.repository_settings:
            own = orjson.loads(self.repository_settings)
            connections, sites = own["connections"], own.get("sites", {})
        else:
            stored = orjson.loads(await self.sources.settings(self.environment) or b"{}")
            connections, sites = (
                {k: v for k, v in built.get(part, {}).items() if v != stored.get(part, {}).get(k)}
                for part in ("connections", "sites")
            )
            # A site's override has no meaning without the shared settings under it.
            overridden = {name for each in sites.values() for name in each.get("connections", {})}
            connections |= {k: v for k, v in built["connections"].items() if k in overridden}
        if (connections, sites) == (built["connections"], built.get("sites", {})):
            return settings
        return orjson.dumps({**built, "connections": connections, "sites": sites})

    def allows(self, permission: str, process: str = "") -> bool:
        """Return whether the caller has a permission for a process, or for the environment."""
        return policy.allows(self.actor, permission, Resource(self.environment, process))

    def active(self, process: str) -> Deployment | None:
        """Return the deployment of a process, if it is deployed."""
        return version_bases.active(self.state(), self.environment, process)

    async def package(self, process: str, version: str) -> bytes:
        """Return a version's package, or empty bytes if it is not stored."""
        stored = self.state().versions.get((ProcessName(process), VersionId(version)))
        return await self.sources.package(stored) if stored else b""

    @property
    def keeps_others(self) -> bool:
        """Whether a repository or a promotion is merged with the changes that others made."""
        return not self.options.get("overwrite")

    async def combine(
        self, base: Contents, mine: Contents, theirs: Contents, process: str = ""
    ) -> Contents:
        """Merge with the request's choices, and note the differences."""
        if self.options.get("overwrite"):
            return mine
        choices, side = self.options.get("choices"), self.options.get("on_conflict")
        merged = await asyncio.to_thread(three_way_merge.merge, base, mine, theirs, choices, side)
        self.kept |= dict.fromkeys(merged.kept, process)
        self.conflicts |= dict.fromkeys(merged.conflicts, process)
        return merged.contents

    @contextmanager
    def validating(self) -> Iterator[None]:
        """Report the validation errors of merged files as a conflict between their two sides."""
        try:
            yield
        except InvalidProcess as error:
            self.require_settled()
            raise Conflict(
                f"nothing was deployed, because your changes are not valid together with those "
                f"made in {self.environment} to {_names(self.kept)}. Adapt your files, or discard "
                f"the other changes with --overwrite. The combination fails with: {error.message}",
                **self.view(),
            ) from None

    def require_settled(self) -> None:
        """Raise `Conflict` if the author has yet to choose a side."""
        if not self.conflicts:
            return
        view = self.view()
        lines = [
            f"{each['name']} [{each['id']}]: yours is {_quoted(each['mine'])}, and "
            f"{self.environment} has {_quoted(each['theirs'])}"
            for each in view["conflicts"][:_NAMED_MAX]
        ]
        unlisted = len(self.conflicts) - len(lines)
        lines += [f"and {unlisted} more"] if unlisted else []
        summary = f"nothing was deployed, because these were also changed in {self.environment}:"
        advice = (
            "choose with --on-conflict mine or theirs, or for each with --mine ID or --theirs ID"
        )
        raise Conflict("\n".join([summary, *lines, advice]), **view)

    def require_current(self, processes: Collection[str]) -> None:
        """Raise `Conflict` if the settings or these processes have changed since the merge."""
        settings, active = self._observe()
        self.is_outdated = settings != self._settings or any(
            active.get(each) != self._active.get(each) for each in processes
        )
        if self.is_outdated:
            raise Conflict(f"{self.environment} changed during the deployment: try again")

    def warnings(self) -> list[str]:
        """Describe how the result differs from what the author sent."""
        if not self.kept or self.has_base:
            return self.notes
        kept = (
            f"kept the changes made in {self.environment} to {_names(self.kept)} (`molecule "
            "export` writes them to files, and --overwrite discards them)"
        )
        return [kept, *self.notes]

    def view(self) -> dict[str, Any]:
        """Return the fields `kept` and `conflicts` of a response."""
        return {
            name: [self._view(*each) for each in list(differences.items())[:_LISTED_MAX]]
            for name, differences in (("kept", self.kept), ("conflicts", self.conflicts))
        }

    def _view(self, difference: Difference, process: str) -> dict[str, Any]:
        may_read = self.allows((GET_VERSION if process else EXPORT_FILES).permission, process)
        # Test cases are payloads, which only an audited read may reveal.
        may_read = may_read and not difference.file.startswith(saved_tests.FOLDER)
        values = {"mine": difference.mine, "theirs": difference.theirs}
        return {
            "id": difference.id,
            "name": difference.name if may_read else difference.file or difference.part,
            **{
                side: text and (text[:_VALUE_LENGTH_MAX] if may_read else "(hidden)")
                for side, text in values.items()
            },
        }


def texts_of(files: Mapping[str, bytes]) -> dict[str, str]:
    """Return the files that are UTF-8 text."""
    texts = {path: content.decode(errors="replace") for path, content in files.items()}
    return {path: text for path, text in texts.items() if text.encode() == files[path]}


def _names(differences: Collection[Difference]) -> str:
    names = list(dict.fromkeys(each.file or each.part for each in differences))
    more = f" and {len(names) - _NAMED_MAX} more" if len(names) > _NAMED_MAX else ""
    return ", ".join(names[:_NAMED_MAX]) + more


def _quoted(text: str | None) -> str:
    line = " ".join((text or "").split()) or "nothing"
    return f"{line[:_QUOTED_LENGTH_MAX]}..." if len(line) > _QUOTED_LENGTH_MAX else line
