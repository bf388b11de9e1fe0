"""The `xml.validate` step: check XML documents against an XSD."""

import threading
from dataclasses import asdict
from typing import Final
from weakref import WeakKeyDictionary

from molecule.component.capabilities import CoreCapabilities
from molecule.component.config import Config
from molecule.component.contract import Emit, StepContext
from molecule.component.data_flow import CONVERTS
from molecule.component.purposes import Purpose
from molecule.component.registry import step
from molecule.component.spec import Example, Field, Spec
from molecule.formats.xml.schema import XmlSchema
from molecule.model.document import Document
from molecule.model.effect import ErrorClass
from molecule.model.errors import StepError
from molecule.steps.data.content import FROM, input_bytes, input_value
from molecule.steps.data.stored_content import loads_stored

_LOCKS: Final[WeakKeyDictionary[XmlSchema, threading.Lock]] = WeakKeyDictionary()
"""One lock per schema, because steps with the same XSD share a compiled schema."""


@step(
    "xml.validate",
    Spec(
        title="Validate XML",
        icon="list-checks",
        search_terms=("xsd", "schema"),
        summary="Check that a string or bytes is XML that matches an XSD schema.",
        fields={
            "xsd": Field.xsd(
                "Path of an XSD 1.0 file in the repository, such as `schemas/order.xsd`, or the "
                "text of a schema. Includes and imports must also be in `schemas/`."
            ),
            "from": FROM,
        },
        errors=(
            "`data` (`invalid_xml`): the input is not well-formed, uses entities or violates the "
            "schema. `$error.violations` lists the first 20 problems as `{line, path, message}`."
        ),
        slow=True,
        by_row=True,
        example=Example(
            config="""
                type: xml.validate
                xsd: |
                  <schema xmlns="http://www.w3.org/2001/XMLSchema">
                    <element name="qty" type="integer"/>
                  </schema>
            """,
            given=("<qty>2</qty>",),
            gives=((None, "<qty>2</qty>"),),
        ),
    ),
)
class XmlValidate(CoreCapabilities, standard=True):
    """Passes on valid documents unchanged, and fails invalid ones."""

    data_flow = CONVERTS
    purpose = Purpose.CONVERT
    uses_parts = True

    def __init__(self, config: Config) -> None:
        self._schema: XmlSchema = config.anything("xsd")
        self._lock = _LOCKS.setdefault(self._schema, threading.Lock())
        self._from = config.texts("from")

    @loads_stored
    def process(self, document: Document, context: StepContext) -> Emit:
        """Emit a valid document. Raises a `data` error that lists the violations otherwise."""
        del context
        value = input_value(document, self._from)
        content = value if isinstance(value, str) else input_bytes(document, self._from)
        with self._lock:
            violations = self._schema.violations(content)
        if not violations:
            return Emit(None, document)
        raise StepError(
            "; ".join(
                f"line {one.line}{one.path and ', '}{one.path}: {one.message}" for one in violations
            ),
            error_class=ErrorClass.DATA,
            error_code="invalid_xml",
            response={"violations": [asdict(one) for one in violations]},
        )
