"""Parse the fixed, parameterized statement of `sql.query` and `sql.execute`."""

import re
from typing import Any, Final

from molecule.component.config import Config
from molecule.component.contract import StepContext
from molecule.connectors.sql.dialects.base import check_storable
from molecule.expression.expression import Expressions, data_error
from molecule.model.document import Document
from molecule.model.errors import InvalidConfig

_QUOTED: Final = re.compile(r"'(?:[^']|'')*'|\"(?:[^\"]|\"\")*\"|--[^\n]*|/\*.*?\*/", re.DOTALL)
_SUMMARY_LENGTH: Final = 120
_PLACEHOLDER: Final = re.compile(r"(?<![:\w]):([A-Za-z_]\w*)")


class Statement:
    """A SQL statement and its parameters, validated against each other."""

    def __init__(self, config: Config) -> None:
        source = config.text("statement")
        self.summary = " ".join(source.split())[:_SUMMARY_LENGTH]
        """The statement on one line, truncated for display."""
        self.text = _QUOTED.sub(lambda quoted: quoted[0].replace(":", r"\:"), source)
        """The statement with colons in literals and comments escaped, so that SQLAlchemy does not
        treat them as parameters.
        """
        self._parameters: Expressions = config.expressions("parameters")
        bare = _QUOTED.sub(" ", source)
        placeholders, parameter_names = set(_PLACEHOLDER.findall(bare)), set(self._parameters.items)
        if placeholders - parameter_names:
            raise InvalidConfig(f"parameters: :{min(placeholders - parameter_names)} has no value")
        if parameter_names - placeholders:
            raise InvalidConfig(
                f"parameters: {min(parameter_names - placeholders)} is not used in the statement"
            )
        if ";" in bare.rstrip().rstrip(";"):
            raise InvalidConfig("statement: must be a single statement")

    def values(self, document: Document, context: StepContext) -> dict[str, Any]:
        """Evaluate the parameters. A missing value is a data error, but null is allowed."""
        evaluated = self._parameters.values(document, context.names)
        for name in self._parameters.items:
            if name not in evaluated:
                raise data_error(
                    f"parameters.{name}: the expression returned no value",
                    field=f"parameters.{name}",
                )
        return {name: check_storable(name, value) for name, value in evaluated.items()}
