"""Convert between the key of an entity and the single ID that a sync stores."""

import re
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any, Final
from urllib.parse import unquote

from molecule.connectors.odata import urls
from molecule.expression.expression import data_error
from molecule.model.codec import lossless_json
from molecule.model.sync.links import RecordId, Values
from molecule.model.types.exact_number import unspelled

_PREDICATE: Final = re.compile(r"\(((?:'[^']*'|[^'()])*)\)$")
_PART: Final = re.compile(r"(?:(\w+)=)?(?:[a-z]*'((?:[^']|'')*)'|([^,']+))")
_INTEGER: Final = re.compile(r"-?[0-9]{1,20}")


@dataclass(frozen=True, slots=True)
class EntityKeys:
    """An ID is the value of a single key property, or a JSON array of several."""

    entity_set: str
    names: tuple[str, ...]
    types: Mapping[str, str]

    def id_of(self, entity: Values) -> RecordId | None:
        """Return an entity's ID, or None if it lacks a key property."""
        values = [unspelled(entity.get(name)) for name in self.names]
        if None in values:
            return None
        return values[0] if len(values) == 1 else lossless_json.dumps(values).decode()

    def id_at(self, address: str) -> RecordId | None:
        """Return the ID in an address such as `Items(No='7')`, or None if it has none."""
        predicate = _PREDICATE.search(unquote(address))
        key: dict[str, Any] = {}
        for name, quoted, bare in _PART.findall(predicate[1]) if predicate else ():
            # OData v2 marks an Int64 with `L` in an address, and makes it a string in JSON.
            text = bare.removesuffix("L") or quoted.replace("''", "'")
            key[name or self.names[0]] = int(bare) if _INTEGER.fullmatch(bare) else text
        return self.id_of(key)

    def path(self, record_id: RecordId, version: int) -> str:
        """Return the path of an entity, or raise a data error."""
        try:
            values = [record_id] if len(self.names) == 1 else lossless_json.loads(str(record_id))
            key = dict(zip(self.names, values, strict=True))
        except TypeError, ValueError:
            raise data_error(f"the ID must be a JSON array of {', '.join(self.names)}") from None
        return urls.entity_path(self.entity_set, key, self.types, version)
