"""The `xml.split` and `xml.combine` steps, which keep the XML around a repeating element."""

from collections.abc import Iterator, Sequence
from typing import Any, Final

from molecule.component.capabilities import CoreCapabilities
from molecule.component.config import Config
from molecule.component.contract import Emit, StepContext
from molecule.component.data_flow import MERGES, DataFlow, Extent, Records
from molecule.component.purposes import Purpose
from molecule.component.registry import step
from molecule.component.spec import Example, Field, Spec
from molecule.expression.expression import data_error
from molecule.formats.records import UnreadableInput
from molecule.formats.xml.documents import InvalidXml, decode_xml, parse_xml
from molecule.formats.xml.names import import_etree
from molecule.formats.xml.outline import Outline
from molecule.model.document import Document
from molecule.model.effect import ErrorClass
from molecule.model.errors import InvalidConfig, StepError
from molecule.steps.data.content import input_value

_PARTS_MAX: Final = 100_000
_OUTPUT_LENGTH_MAX: Final = 64 * 1024 * 1024
_MEDIA_TYPE: Final = "application/xml"
_ELEMENT: Final = Field.text(
    "Path of the repeating element from the root, without namespace prefixes, such as `order/line`."
)
_ERRORS: Final = "`data`: a document is not well-formed XML, or has another root element."


@step(
    "xml.split",
    Spec(
        title="Split XML",
        icon="scissors",
        summary="Split XML at a repeating element, and keep the surrounding XML in every part.",
        fields={
            "element": _ELEMENT,
            "size": Field.integer(
                "Number of elements per part.", default=1, minimum=1, maximum=_PARTS_MAX
            ),
        },
        errors=f"{_ERRORS} `limit`: more than 100,000 parts, or 64 MiB in all.",
        slow=True,
        example=Example(
            config="{type: xml.split, element: order/line}",
            given=('<order id="7"><line>A</line><line>B</line></order>',),
            gives=(
                (None, '<order id="7"><line>A</line></order>'),
                (None, '<order id="7"><line>B</line></order>'),
            ),
        ),
    ),
)
class XmlSplit(CoreCapabilities, standard=True):
    """Outputs strings. Of a repeating ancestor, a part has only the occurrences that it needs."""

    data_flow = DataFlow(Extent.AS_INPUT, Records.SPLITS, is_list=True)
    purpose = Purpose.UNPACK

    def __init__(self, config: Config) -> None:
        self._path = _read_path(config)
        self._size = config.integer("size")

    def process(self, document: Document, context: StepContext) -> list[Emit]:
        """Emit the parts in order."""
        del context
        emits, length = [], 0
        root = _root(document, self._path)
        _require_same_kind(root, self._path)
        for index, text in enumerate(self._parts(root)):
            length += len(text)
            if index >= _PARTS_MAX or length > _OUTPUT_LENGTH_MAX:
                message = "xml.split: the parts are too many or too large; raise `size`"
                raise StepError(message, error_class=ErrorClass.LIMIT, field="size")
            part = document.child(index, text)
            emits.append(Emit(None, Document(part.id, text, _MEDIA_TYPE, part.properties)))
        return emits

    def _parts(self, root: Any) -> Iterator[str]:
        # Every element on the path is detached once, so a part costs only its own size.
        places: dict[Any, tuple[Any, int]] = {}
        level = [root]
        for name in self._path[1:]:
            parents, level = level, []
            for parent in parents:
                position = 0
                for element in list(parent):
                    if _local_name(element) == name:
                        places[element] = parent, position
                        level.append(element)
                        parent.remove(element)
                    else:
                        position += 1
        for start in range(0, len(level), self._size):
            attached = []
            for last in reversed(level[start : start + self._size]):
                element = last
                while element is not root and element.getparent() is None:
                    parent, position = places[element]
                    parent.insert(position, element)
                    attached.append(element)
                    element = parent
            yield _text(root)
            for element in attached:
                element.getparent().remove(element)


@step(
    "xml.combine",
    Spec(
        title="Combine XML",
        icon="combine",
        summary="Move a repeating element of all XML documents into the first one that has it.",
        fields={"element": _ELEMENT},
        per="list",
        divisible=True,
        errors=_ERRORS,
        slow=True,
        example=Example(
            config="{type: xml.combine, element: order/line}",
            given=("<order><line>A</line></order>", "<order><line>B</line></order>"),
            gives=((None, "<order><line>A</line><line>B</line></order>"),),
        ),
    ),
)
class XmlCombine(CoreCapabilities, standard=True):
    """Outputs one string, with the id and properties of the first document."""

    data_flow = MERGES
    purpose = Purpose.PACK

    def __init__(self, config: Config) -> None:
        self._path = _read_path(config)

    def process_list(self, documents: Sequence[Document], context: StepContext) -> list[Emit]:
        """Emit the combined document."""
        del context
        combined = last = None
        for document in documents:
            root = _root(document, self._path)
            level = [root]
            for name in self._path[1:]:
                level = [item for parent in level for item in parent if _local_name(item) == name]
            if last is not None:
                for element in level:
                    last.addnext(element)
                    last = element
            elif level:
                combined, last = root, level[-1]
            elif combined is None:
                combined = root
        return [
            Emit(None, Document(first.id, _text(combined), _MEDIA_TYPE, first.properties))
            for first in documents[:1]
        ]


def _read_path(config: Config) -> list[str]:
    path = config.text("element").removeprefix("/").split("/")
    if len(path) < 2 or any(not name or set(name) & set(":*[@ ") for name in path):
        raise InvalidConfig(
            "element: must be a path from the root without prefixes, such as order/line"
        )
    return path


def _root(document: Document, path: list[str]) -> Any:
    content = input_value(document, ())
    if not isinstance(content, str | bytes):
        raise data_error("the document must be XML as a string or bytes", field="element")
    try:
        root = parse_xml(decode_xml(content))
    except InvalidXml as error:
        raise data_error(str(error), field="element") from None
    if (name := _local_name(root)) != path[0]:
        raise data_error(f"element: the root element is {name}, not {path[0]}", field="element")
    return root


def _require_same_kind(root: Any, path: list[str]) -> None:
    if root.find("/".join(f"{{*}}{name}" for name in path[1:])) is not None:
        return
    outline, names = Outline(path, "element"), []
    for event, element in import_etree().iterwalk(root, events=("start", "end"), tag="{*}*"):
        if event == "start":
            names.append(_local_name(element))
            outline.start(names, element)
        else:
            names.pop()
    try:
        outline.require_same_kind()
    except UnreadableInput as error:
        raise data_error(str(error), field="element") from None


def _local_name(element: Any) -> str:
    return element.tag.rpartition("}")[2] if isinstance(element.tag, str) else ""


def _text(root: Any) -> str:
    return str(import_etree().tostring(root, encoding="unicode"))
