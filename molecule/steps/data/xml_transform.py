"""The `xml.transform` step: apply an XSLT stylesheet."""

import re
from dataclasses import replace
from importlib.util import find_spec
from typing import Any, Final

from molecule.component.capabilities import CoreCapabilities
from molecule.component.config import Config
from molecule.component.contract import Emit, StepContext
from molecule.component.conversions.exact_numbers import decimal_of
from molecule.component.data_flow import CONVERTS
from molecule.component.purposes import Purpose
from molecule.component.registry import step
from molecule.component.spec import Example, Field, Spec
from molecule.expression.expression import data_error
from molecule.formats.xml.declarations import is_markup
from molecule.formats.xml.documents import InvalidXml, decode_xml
from molecule.model.document import Document
from molecule.model.errors import InvalidConfig, StepError
from molecule.model.settings.optional_extras import install_hint
from molecule.model.types.field_types import ESCAPED_TEXT, own_types
from molecule.steps.data import xslt_pool
from molecule.steps.data.content import FROM, input_bytes, input_value
from molecule.steps.data.stored_content import loads_stored
from molecule.steps.transform.script_sandbox import is_on_loop

_COMPILE_MS_MAX: Final = 10_000
_TIME_MS_MAX: Final = 600_000
_NOT_XML: Final = re.compile("[\0\ud800-\udfff]")
"""Saxon would take a NUL for the end of a string."""
_HTML: Final = re.compile(r"\s*<(?:!DOCTYPE\s+)?html\b", re.IGNORECASE)
_UNESCAPED: Final = re.compile(r"""method\s*=\s*["'](?!(xml|x?html)["'])|disable-output-esc""")
"""Matches a stylesheet that can output its input's text without escaping it."""
_EXTERNAL_DTD: Final = re.compile(
    r"""\A((?:\s|<!--.*?-->|<\?.*?\?>)*+<!DOCTYPE\s+\S+)\s+(?:SYSTEM|PUBLIC)"""
    r"""(?:\s+(?:"[^"]*"|'[^']*'))+""",
    re.DOTALL,
)


@step(
    "xml.transform",
    Spec(
        title="Transform XML",
        icon="braces",
        search_terms=("xslt", "xsl", "stylesheet"),
        summary="Transform XML into a string with an XSLT 1.0, 2.0 or 3.0 stylesheet.",
        fields={
            "xslt": Field.xslt(
                "Path of a stylesheet in the repository, such as `schemas/invoice.xslt`, or the "
                "text of one. A stylesheet cannot read files or URLs, or include another."
            ),
            "parameters": Field.mapping(
                "Map of `xsl:param` names to expressions. A parameter without a value keeps its "
                "default.",
                required=False,
            ),
            "from": FROM,
            "time_max": Field.duration("CPU time for one document, up to `10m`.", default="10s"),
        },
        errors=(
            "`data`: the input is not well-formed, or the stylesheet raised an error. `limit`: "
            "the stylesheet exceeded its time or memory limit."
        ),
        slow=True,
        by_row=True,
        example=Example(
            config="""
                type: xml.transform
                xslt: |
                  <xsl:stylesheet version="2.0" xmlns:xsl="http://www.w3.org/1999/XSL/Transform">
                    <xsl:output method="text"/>
                    <xsl:template match="/"><xsl:value-of select="sum(//qty)"/></xsl:template>
                  </xsl:stylesheet>
            """,
            given=("<order><qty>2</qty><qty>3</qty></order>",),
            gives=((None, "5"),),
        ),
    ),
)
class XmlTransform(CoreCapabilities, standard=True):
    """Runs a stylesheet in a process without files, network or environment variables."""

    data_flow = CONVERTS
    purpose = Purpose.CONVERT
    extras = ("xslt",)
    uses_parts = True

    def __init__(self, config: Config) -> None:
        self._xslt: str = config.anything("xslt").text
        self._escapes_text = not _UNESCAPED.search(self._xslt)
        self._parameters = config.expressions("parameters")
        self._from = config.texts("from")
        self._time_ms = config.duration_ms("time_max")
        if self._time_ms > _TIME_MS_MAX:
            raise InvalidConfig("time_max: must be at most 10m")
        if find_spec("saxonche") is None:
            raise InvalidConfig(f"xslt: the library saxonche is missing; {install_hint('xslt')}")
        if is_on_loop():
            return  # Deployment has compiled it, and starting Saxon would stall the worker.
        try:
            xslt_pool.transform(self._xslt, None, {}, time_ms=_COMPILE_MS_MAX)
        except StepError as error:
            raise InvalidConfig(error.message) from None

    @loads_stored
    def process(self, document: Document, context: StepContext) -> Emit:
        """Emit the stylesheet's output."""
        value = input_value(document, self._from)
        try:
            xml = decode_xml(value if isinstance(value, str) else input_bytes(document, self._from))
        except InvalidXml as error:
            raise data_error(f"from: {error}", field="from") from None
        xml = _EXTERNAL_DTD.sub(r"\1", _checked(xml, "from"))
        parameters = {
            name: _atomic(item, f"parameters.{name}")
            for name, item in self._parameters.values(document, context.names).items()
            if item is not None
        }
        result = xslt_pool.transform(self._xslt, xml, parameters, time_ms=self._time_ms)
        media_type = "application/xml" if is_markup(result) else "text/plain; charset=utf-8"
        media_type = "text/html" if _HTML.match(result) else media_type
        # The type lets a later template insert the result as it is.
        types = own_types(result, ESCAPED_TEXT if self._escapes_text else "")
        return Emit(None, replace(document, value=result, media_type=media_type, types=types))


def _atomic(value: Any, field: str) -> tuple[str, str]:
    """Return a parameter's XSD type and text. A string takes the type that is declared for it."""
    if isinstance(value, str):
        return "untypedAtomic", _checked(value, field)
    if isinstance(value, bool):
        return "boolean", str(value).lower()
    if (number := decimal_of(value)) is None:
        message = f"{field}: must be a string, number or boolean; pass JSON with $serialize(...)"
        raise data_error(message, field=field)
    return "integer" if isinstance(value, int) else "decimal", f"{number:f}"


def _checked(text: str, field: str) -> str:
    if character := _NOT_XML.search(text):
        raise data_error(f"{field}: XML cannot hold the character {character[0]!r}", field=field)
    return text
