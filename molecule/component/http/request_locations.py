"""Find a value in a request that has not been authenticated or parsed yet."""

import codecs
from dataclasses import dataclass
from functools import cached_property
from typing import Any, Final, Self
from urllib.parse import parse_qsl

from molecule.component.http.hmac_signatures import PATH
from molecule.component.http.listener_protocols import RawRequest
from molecule.model.codec import lossless_json
from molecule.model.errors import InvalidConfig

_FORM: Final = "application/x-www-form-urlencoded"


class RequestParts:
    """The query, headers and body of a request, each parsed when it is first needed."""

    def __init__(self, request: RawRequest) -> None:
        self._request = request
        self.headers = request.headers
        self.is_form = self.headers.get("content-type", "").lower().startswith(_FORM)

    @cached_property
    def query(self) -> dict[str, str]:
        """The query parameters by name."""
        return dict(parse_qsl(self.headers.get(PATH, "").partition("?")[2]))

    @cached_property
    def body(self) -> Any:
        """The fields of a form or the value of a JSON body, or else None."""
        content = self._request.body.removeprefix(codecs.BOM_UTF8)
        if self.is_form:
            return dict(parse_qsl(content.decode(errors="replace")))
        try:
            return lossless_json.loads(content)
        except ValueError:
            return None


@dataclass(frozen=True, slots=True)
class Location:
    """A place in a request: `query.NAME`, `headers.NAME` or `body.FIELD.FIELD`."""

    part: str
    names: tuple[str, ...]

    @classmethod
    def parse(cls, text: Any, field: str) -> Self:
        """Return the location that `field` names. Raises `InvalidConfig`."""
        part, _, name = str(text).partition(".")
        names = tuple(name.split(".")) if part == "body" else (name,)
        if part not in ("query", "headers", "body") or not all(names):
            raise InvalidConfig(
                f"{field}: must be query.NAME, headers.NAME or body.FIELD; got {text}"
            )
        return cls(part, (name.lower(),) if part == "headers" else names)

    def values(self, request: RequestParts) -> list[Any]:
        """Return the value here, or one for each item of a list on the way; None if missing."""
        found = [getattr(request, self.part)]
        for name in self.names:
            items = (item for one in found for item in (one if isinstance(one, list) else [one]))
            found = [item.get(name) if isinstance(item, dict) else None for item in items]
        return found or [None]
