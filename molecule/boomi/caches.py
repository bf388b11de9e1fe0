"""Read Document Cache components, and look documents up in them."""

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Final
from xml.etree.ElementTree import Element

from molecule.boomi import function_files, profile_values, profiles
from molecule.boomi.jsonata_text import quote
from molecule.boomi.translation import Names, Translation, UntranslatableError

_ONLY_MATCH: Final = """\
/* The cached document that a lookup found, if any. */
function($documents) {
  $count($documents) > 1 ? $error("the cache has several documents with this key") : $documents[0]
}
"""
_HINT: Final = "repair the cache in Boomi and import again"


@dataclass(frozen=True, slots=True)
class Index:
    """An index of a cache, with its `cacheKey` elements by ID."""

    name: str
    keys: dict[str, Element]

    def key(self, expressions: Mapping[str, str]) -> str:
        """Return the expression for a whole key, given one for each part by ID."""
        if not self.keys or not self.keys.keys() <= expressions.keys():
            raise UntranslatableError(f"a key of the cache index {self.name} has no value", _HINT)
        parts = [expressions[id_] for id_ in self.keys]
        return parts[0] if len(parts) == 1 else f"[{', '.join(parts)}]"


@dataclass(frozen=True, slots=True)
class Cache:
    """A Document Cache component, with its indexes by ID."""

    name: str
    indexes: dict[str, Index]
    profile: profiles.Profile | None

    def index(self, id_: str | None) -> Index:
        if id_ not in self.indexes:
            raise UntranslatableError(f"the cache {self.name} has no index {id_}", _HINT)
        return self.indexes[id_]

    def matches(self, index_id: str | None, keys: Mapping[str, str]) -> str:
        """Return an expression for the list of cached documents that have a key."""
        index = self.index(index_id)
        return f"$cached({quote(self.name)}, {quote(index.name)}, {index.key(keys)})"


def read(translation: Translation, id_: str | None) -> Cache:
    component = translation.require(id_, "document cache")
    body, names = component.body, Names()
    indexes = {
        index.get("indexId", ""): Index(
            names.allocate(index.get("indexName", ""), "index"),
            {key.get("id", ""): key for key in index.findall("cacheKey")},
        )
        for index in body.findall("CacheIndex")
    }
    if not indexes or "0" in indexes or any("0" in index.keys for index in indexes.values()):
        reason = f"{component.name} has no index or uses the ID 0, so Boomi stores nothing in it"
        raise UntranslatableError(reason, _HINT)
    profile = None
    if body.get("profile") and body.get("profileType") != "profile.none":
        profile = profiles.read(translation.require(body.get("profile"), "profile"))
    return Cache(translation.names[component.id], indexes, profile)


def lookup(translation: Translation, cache: Cache, matches: str, element_key: str | None) -> str:
    """Return an expression for one element of the only document among `matches`."""
    if cache.profile is None:
        raise UntranslatableError(f"the cache {cache.name} has no profile", "use `$cached`")
    # A path around `matches` would change the context of its keys if the document is a list.
    only_match = function_files.define(translation, "only_match", _ONLY_MATCH)
    value = profile_values.first(translation, cache.profile, element_key, "$document")
    source = (
        f"function($matches) {{(\n  $document := {only_match}($matches);\n"
        f"  $exists($document) ? {value}\n)}}\n"
    )
    path = " ".join(filter(None, cache.profile.node(element_key).path))
    name = Names().allocate(f"cached {path}", "").replace("-", "_")
    return f"{function_files.define(translation, f'{name}_of', source)}({matches})"
