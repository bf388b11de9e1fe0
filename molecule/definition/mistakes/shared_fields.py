"""Find a later read of `id` that gets the result's value instead of the input's, or the reverse.

Either may be what the author wants, so a warning needs a second sign of the intent.
"""

import re
from collections.abc import Iterator
from functools import lru_cache
from typing import Any, Final, NamedTuple

from molecule.definition.analysis import step_roles
from molecule.definition.mistakes import settings
from molecule.definition.mistakes.settings import Mistake, Setting
from molecule.definition.process.model import OutputMode, ProcessDefinition, StepNode
from molecule.definition.syntax.warning_codes import WarningCode
from molecule.expression.expression import Expression
from molecule.expression.field_paths import Need, paths_read

_ID: Final = re.compile(r"\s*(?:id|\$(?:string|number)\(id\))\s*")
_NAMED_ID: Final = re.compile(r"(\w+?)(?:_(?:id|no|number)|Id|ID)|.*?(\w+)/")
"""A field such as `order_id`, or the start of a path such as `/orders/`."""
_NEW: Final = ("new", "created")
_ANY_RECORD: Final = frozenset(
    {"external", "remote", "source", "ref", "record", "crm", "erp"}
    | {"account", "client", "contact", "customer", "partner", "user"}
)
"""Systems use these nouns for each other's records."""


class _IdRead(NamedTuple):
    step: StepNode
    noun: str
    """What the setting calls the record, or ""."""
    is_path: bool


class SharedFields:
    """The reads that follow one step, up to the next step that replaces the document."""

    def __init__(self, definition: ProcessDefinition, step: StepNode) -> None:
        self._step = step
        self._ids: list[_IdRead] = []
        self._required: set[str] = set()
        self._knows_parent = False
        for later in step_roles.after(definition.steps, step.path):
            for setting in settings.of_step(later):
                if setting.reads_input:
                    self._note(later, setting)
            if later.output.mode is OutputMode.REPLACE and not step_roles.keeps_fields(later):
                break
        earlier = (one.config for one in step_roles.before(definition.steps, step.path))
        sources = (str([*one.all_values()]) for one in (definition.trigger.config, *earlier))
        self._source_nouns = _nouns(" ".join((definition.name.split("-")[0], *sources)))

        self.is_read = bool(self._ids) and step.output.is_default
        """Whether a later step reads `id`, and the author has not chosen whose."""

    def _note(self, step: StepNode, setting: Setting) -> None:
        for label, part in zip((setting.name, *setting.parts), setting.parts, strict=False):
            if not isinstance(part, Expression):
                continue
            self._knows_parent |= "$parent" in part.source
            reads = paths_read(part.source)
            self._required.update(path[0] for path, need in reads if need is Need.REQUIRED)
            if _ID.fullmatch(part.source):
                named = _NAMED_ID.fullmatch(label) if isinstance(label, str) else None
                noun = _singular(named[1] or named[2]) if named else ""
                self._ids.append(_IdRead(step, noun, bool(named and named[2])))

    def mistakes(self, own: Any, result: Any, target: str) -> Iterator[Mistake]:
        """Yield the confusion that one input and the result of its request to `target` reveal."""
        if not (isinstance(own, dict) and isinstance(result, dict)):
            return
        ids = own.get("id"), result.get("id")
        if None in ids or str(ids[0]) == str(ids[1]):
            return
        if self._step.output.mode is OutputMode.KEEP:
            # The last segment names the collection in which a request creates a record.
            collection = target.partition("?")[0].rstrip("/").rpartition("/")[2]
            yield from self._of_discarded({_singular(collection)})

    def _of_discarded(self, nouns: set[str]) -> Iterator[Mistake]:
        for read in self._ids:
            if read.is_path:
                is_wanted = read.noun in nouns and read.step.connection == self._step.connection
            else:
                is_wanted = read.noun in {*_NEW, self._step.connection, *nouns - self._source_nouns}
            if read.noun and is_wanted:
                yield Mistake(
                    WarningCode.IGNORED_OUTPUT,
                    f"the result has an `id` of its own but is discarded, so step {read.step.path} "
                    "reads the input's `id`",
                    "set `output: {into: NAME}` and read `NAME.id`, or `output: keep` to confirm",
                )
                return


def _nouns(text: str) -> set[str]:
    return set(map(_singular, re.findall(r"[A-Za-z]+", text)))


@lru_cache(maxsize=1_024)
def _singular(word: str) -> str:
    return re.sub("ies$", "y", word.lower().rpartition("_")[2]).removesuffix("s")
