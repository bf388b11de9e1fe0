"""The `message` step: build a new value from a template."""

from dataclasses import replace

from molecule.component.capabilities import CoreCapabilities
from molecule.component.config import Config
from molecule.component.contract import Emit, StepContext
from molecule.component.data_flow import DataFlow, Extent, Records
from molecule.component.purposes import Purpose
from molecule.component.registry import step
from molecule.component.spec import Example, Field, Spec
from molecule.expression.places import as_content, is_markup_type, is_written_as_markup
from molecule.expression.template import typed_content
from molecule.model.document import Document
from molecule.model.types.field_types import ESCAPED_TEXT, own_types


@step(
    "message",
    Spec(
        title="Build a message",
        icon="message-square-text",
        search_terms=("template", "text"),
        summary="Replace each document's value with a rendered template.",
        fields={
            "value": Field.template(
                "Template for the new value, of any JSON shape, with `${...}` placeholders."
            ),
            "media_type": Field.text(
                "Media type of the new value. Default: `text/plain` for a string, "
                "otherwise `application/json`. It also decides how a string's values "
                "are escaped.",
                required=False,
            ),
        },
        by_row=True,
        example=Example(
            config="""
                type: message
                value: {subject: "Order ${number}", lines: "${lines}"}
            """,
            given=({"number": 7, "lines": [1, 2]},),
            gives=((None, {"subject": "Order 7", "lines": [1, 2]}),),
        ),
    ),
)
class Message(CoreCapabilities, standard=True):
    """Renders a template as the document's value, and keeps its id and properties."""

    data_flow = DataFlow(Extent.AS_INPUT, Records.KEEPS, reads_document=False)
    purpose = Purpose.TRANSFORM
    is_quick = True
    result_setting = "value"

    def __init__(self, config: Config) -> None:
        self._media_type = config.optional_text("media_type")
        self._value = as_content(config.template("value"), self._media_type or "")
        literal = self._value.shape if isinstance(self._value.shape, str) else ""
        self._is_markup = (
            is_markup_type(self._media_type) if self._media_type else is_written_as_markup(literal)
        )

    def process(self, document: Document, context: StepContext) -> Emit:
        """Emit the document with its new value."""
        value, declared = typed_content(self._value, document, context.names)
        default_type = "text/plain" if isinstance(value, str) else "application/json"
        media_type = self._media_type or default_type
        if self._is_markup and type(value) is str and not declared:
            declared = ESCAPED_TEXT  # A later template inserts it as it is.
        types = own_types(value, declared)
        return Emit(None, replace(document, value=value, media_type=media_type, types=types))
