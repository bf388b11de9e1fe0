"""Follow the next links of the collections inside a result, and of pages that are read by key."""

from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from typing import Any, Final

from molecule.component.contract import CallContext
from molecule.component.http.paging import page_key
from molecule.connector_base.http.lists.completeness import Page, Progress, Rules
from molecule.connector_base.http.paginate import relative_path
from molecule.connectors.odata.client import OData
from molecule.connectors.odata.responses import read_page
from molecule.connectors.odata.values import NEXT_LINK, Types, from_wire
from molecule.model.codec import lossless_json
from molecule.model.effect import ErrorClass
from molecule.model.errors import StepError
from molecule.model.naming.ids import EffectKey

PAGES_MAX: Final = 100
BYTES_MAX: Final = 64 * 1024 * 1024
_KEYED: Final = Rules(rereads=True, next_advice="the service returns only empty ones")


@dataclass(slots=True)
class KeyedPages:
    """Judges the responses to one query for the next `page_size` entities after a key."""

    page_size: int
    _progress: Progress = field(default_factory=Progress)

    def passes(self, size: int, next_link: str) -> bool:
        """Return whether a page has no key to continue from, so that its link must be followed."""
        verdict = self._progress.advance(Page(size=size, has_next=bool(next_link)), _KEYED)
        verdict.check()
        return verdict.continues and not size

    def has_more(self, size: int, next_link: str, total: int | None) -> bool:
        """Return whether entities may follow the last one of a page."""
        return size > 0 and (bool(next_link) or size >= self.page_size or size < (total or 0))


@dataclass(slots=True)
class LinkFollower:
    """Reads the further pages of the collections in one response, within that response's call."""

    client: OData
    call: CallContext
    headers: Mapping[str, str]
    types: Types
    pages_max: int = PAGES_MAX
    """The limit for each collection."""
    _requests: int = 0
    _bytes: int = 0

    async def complete(self, value: Any, url: str, path: str = "") -> None:
        """Append the missing items to each list in a converted value that was read from `url`."""
        if isinstance(value, list):
            for item in value:
                if isinstance(item, dict | list):
                    await self.complete(item, url, path)
        elif isinstance(value, dict):
            for name, item in list(value.items()):
                if not isinstance(item, dict | list):
                    continue
                child = f"{path}/{name}" if path else name
                await self.complete(item, url, child)
                if isinstance(item, dict):
                    continue
                # The link of a result that is itself a collection has no property name.
                link = value.pop(name + NEXT_LINK, "")
                if not link and name == "value":
                    link = value.pop(NEXT_LINK, "")
                if link:
                    item.extend(await self._rest(link, url, child))

    async def _rest(self, link: str, url: str, path: str) -> list[Any]:
        items: list[Any] = []
        for _ in range(self.pages_max - 1):
            url = relative_path(self.client.base_url, url, link)
            self._requests += 1
            key = page_key(EffectKey(f"{self.call.effect_key}.nested"), self._requests)
            body, _headers = await self.client.read(
                url, replace(self.call, effect_key=key), self.headers
            )
            page = read_page(body, self.client.version)
            entities = from_wire(page.entities, self.client.version, self.types, path)
            self._bytes += len(lossless_json.dumps(entities))
            if self._bytes > BYTES_MAX:
                raise _too_long(path, f"{BYTES_MAX} bytes", "response_bytes_max")
            await self.complete(entities, url, path)
            items += entities
            if not (link := page.next_link):
                return items
        raise _too_long(path, f"{self.pages_max} pages", "pages_max")


def _too_long(path: str, limit: str, code: str) -> StepError:
    return StepError(
        f"the collection {path} has more than {limit}; narrow it, or read it with its own "
        "odata.query",
        error_class=ErrorClass.LIMIT,
        error_code=code,
    )
