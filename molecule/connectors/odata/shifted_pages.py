"""Read a page again if a service's next links hold positions, which a deletion shifts."""

from collections.abc import Awaitable, Callable, Mapping, Sequence
from dataclasses import asdict, dataclass, replace
from typing import Any

from molecule.component.contract import Reply, Request
from molecule.connector_base.http.lists.evidence import is_positional
from molecule.connector_base.http.lists.shift_progress import EarlierPage, ShiftProgress

type _Result = tuple[Reply, Mapping[str, str]]


@dataclass(frozen=True, slots=True)
class ShiftedPages:
    """Wraps the reading of one page of entities, which `key` identifies."""

    key: Sequence[str]
    read_page: Callable[[Request], Awaitable[_Result]]
    keeps_versions: bool

    async def read(self, request: Request, path: str) -> _Result:
        """Return the entities of the page at `path`, or those that have moved to an earlier one."""
        state = request.body
        progress = ShiftProgress.restore(
            state.get("shifts", {"keeps_versions": self.keeps_versions})
        )
        if "recheck" in state:
            return await self._recheck(request, progress)
        reply, headers = await self.read_page(request)
        following = reply.next_request.body if reply.next_request else None
        is_numbered = "shifts" in state or (following and is_positional(following["next"]))
        if not is_numbered or (items := self._items(reply)) is None:
            return reply, headers
        anchors = progress.recent
        progress.align(items, may_be_filtered=False)
        progress.remember_page(EarlierPage(path, progress.last_id, is_first="next" not in state))
        reply = _with_items(reply, progress.add_unknown(items))
        if len(progress.earlier) > 1 and not progress.is_joined:
            check = {"depth": 1, "anchors": anchors, "following": following}
            following = {"headers": state["headers"], "options": state["options"], "recheck": check}
        return _followed_by(reply, request, following, progress), headers

    async def _recheck(self, request: Request, progress: ShiftProgress) -> _Result:
        state, check = request.body, request.body["recheck"]
        page = {"headers": state["headers"], "next": progress.page_before(check["depth"]).position}
        reply, headers = await self.read_page(Request(request.target, page))
        items = self._items(reply) or []
        items, is_done = progress.shifted_items(items, check["depth"], check["anchors"])
        deeper = {**state, "recheck": check | {"depth": check["depth"] + 1}}
        reply = replace(_with_items(reply, items), detail=f"{progress.count} entities")
        following = check["following"] if is_done else deeper
        return _followed_by(reply, request, following, progress), headers

    def _items(self, reply: Reply) -> list[dict[str, Any]] | None:
        """Return each entity with its key as `id`, or None if the key was not selected."""
        if not all(name in one for one in reply.values for name in self.key):
            return None
        return [{"id": [one[name] for name in self.key], "entity": one} for one in reply.values]


def _with_items(reply: Reply, items: list[dict[str, Any]]) -> Reply:
    return replace(reply, values=tuple(one["entity"] for one in items))


def _followed_by(
    reply: Reply, request: Request, page: dict[str, Any] | None, progress: ShiftProgress
) -> Reply:
    following = page and Request(request.target, {**page, "shifts": asdict(progress)})
    return replace(reply, next_request=following or None)
