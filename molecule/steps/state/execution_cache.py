"""The steps `cache.add`, `cache.find` and `cache.clear`, for the caches of one execution."""

from dataclasses import replace
from typing import Final

from molecule.component.capabilities import CoreCapabilities
from molecule.component.config import Config
from molecule.component.contract import Emit, StepContext
from molecule.component.data_flow import PASSES, DataFlow, Extent, Records
from molecule.component.purposes import Store
from molecule.component.registry import step
from molecule.component.spec import Example, Field, Spec
from molecule.expression.expression import NOTHING, Expression, data_error
from molecule.expression.names import Names
from molecule.expression.state.indexed_cache import Key, to_key
from molecule.model.document import Document
from molecule.model.errors import InvalidConfig

_CACHE: Final = Field.text("Name of the cache in this execution. Caches need no declaration.")
_SELECTION: Final = {
    "cache": _CACHE,
    "index": Field.text(
        "Name of an index of `cache.add`. Default: all documents of the cache.", required=False
    ),
    "key": Field.expression("Expression for the key in `index`.", required=False),
}
_SEARCH_TERMS: Final = ("document cache", "lookup", "index")
_FAILOVER: Final = "The cache is part of the checkpoint, so no document is lost or added twice."


@step(
    "cache.add",
    Spec(
        title="Add to the execution's cache",
        icon="table-2",
        search_terms=_SEARCH_TERMS,
        summary="Keep documents until the execution ends, for `cache.find` and `$cached`.",
        fields={
            "cache": _CACHE,
            "indexes": Field.mapping(
                "Index names mapped to expressions for the document's key. A list is a compound "
                "key. A document whose key is null or missing is left out of that index.",
                required=False,
            ),
        },
        by_row=True,
        of_whole=True,
        changes_state=True,
        errors="`data`: a key is an object. `limit`: over `execution_caches_bytes_max`.",
        across_failover=_FAILOVER,
        example=Example(
            config="{type: cache.add, cache: customers, indexes: {id: id, email: email}}",
            given=({"id": "C1"},),
            gives=((None, {"id": "C1"}),),
        ),
    ),
)
class CacheAdd(CoreCapabilities, standard=True):
    """Adds each document with its properties. Several documents may have the same key."""

    data_flow = DataFlow(Extent.AS_INPUT, Records.KEEPS, sets=())
    writes_store = Store.EXECUTION_CACHE
    is_quick = True

    def __init__(self, config: Config) -> None:
        self._cache, self._limits = config.text("cache"), config.limits
        self._indexes = config.expressions("indexes").items

    def process(self, document: Document, context: StepContext) -> Emit:
        """Add the document, and emit it unchanged."""
        keys = {name: _key(by, document, context.names) for name, by in self._indexes.items()}
        context.names.state.add(self._cache, document, keys, self._limits)
        return Emit(None, document)


class _SelectingStep:
    """A step that acts on the documents with one key, or on the whole cache."""

    def __init__(self, config: Config) -> None:
        self._cache = config.text("cache")
        self._index, self._by = config.optional_text("index"), config.optional_expression("key")
        if (self._index is None) != (self._by is None):
            raise InvalidConfig("index and key: set both, or neither for the whole cache")


@step(
    "cache.find",
    Spec(
        title="Find in the execution's cache",
        icon="table-2",
        search_terms=_SEARCH_TERMS,
        summary="Replace each document with those that `cache.add` stored under its key.",
        fields=_SELECTION,
        by_row=True,
        errors="`data`: the key is an object, or (`not_kept`) a redrive lacks the cache.",
        across_failover=_FAILOVER,
        example=Example(config="{type: cache.find, cache: customers, index: id, key: customer}"),
    ),
)
class CacheFind(_SelectingStep, CoreCapabilities, standard=True):
    """Outputs the matching documents with their own properties, oldest first."""

    data_flow = DataFlow(Extent.AS_INPUT, Records.SPLITS, reads_document=False)
    reads_store = Store.EXECUTION_CACHE
    is_quick = True

    def process(self, document: Document, context: StepContext) -> list[Emit]:
        """Emit each match as a child of the document."""
        key = _key(self._by, document, context.names)
        # Types that are shared with the input would count as inherited, so they are copied.
        return [
            Emit(None, replace(match, id=document.child(position, None).id))
            for position, match in enumerate(
                context.names.state.find(self._cache, self._index, key)
            )
        ]


@step(
    "cache.clear",
    Spec(
        title="Clear the execution's cache",
        icon="table-2",
        search_terms=_SEARCH_TERMS,
        summary="Remove the documents that `cache.add` stored under a key, or all of them.",
        fields=_SELECTION,
        by_row=True,
        of_whole=True,
        changes_state=True,
        errors="`data`: the key is an object.",
        across_failover=_FAILOVER,
        example=Example(
            config="{type: cache.clear, cache: customers, index: id, key: id}",
            given=({"id": "C1"},),
            gives=((None, {"id": "C1"}),),
        ),
    ),
)
class CacheClear(_SelectingStep, CoreCapabilities, standard=True):
    """Removes the matching documents from every index."""

    data_flow = PASSES
    clears_store = Store.EXECUTION_CACHE
    is_quick = True

    def process(self, document: Document, context: StepContext) -> Emit:
        """Remove the matches, and emit the document unchanged."""
        key = _key(self._by, document, context.names)
        context.names.state.remove(self._cache, self._index, key)
        return Emit(None, document)


def _key(expression: Expression | None, document: Document, names: Names) -> Key | None:
    if expression is None or (value := expression.value(document, names)) is NOTHING:
        return None
    try:
        return to_key(value)
    except TypeError as error:
        raise data_error(f"{expression.field}: {error}", field=expression.field) from None
