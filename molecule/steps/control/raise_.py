"""The `raise` step: fail with a custom error code, or re-raise the caught error."""

import re
from typing import Final, NoReturn

from molecule.component.capabilities import CoreCapabilities
from molecule.component.config import Config
from molecule.component.contract import StepContext
from molecule.component.data_flow import FILTERS
from molecule.component.purposes import Purpose
from molecule.component.registry import step
from molecule.component.spec import Example, Field, Spec
from molecule.expression.expression import data_error
from molecule.expression.places import PLAIN, within
from molecule.model.document import Document
from molecule.model.effect import ErrorClass
from molecule.model.errors import InvalidConfig, StepError

_RESPONSE_FIELDS: Final = ("status", "headers", "body", "truncated", "column", "reason")
_CODE: Final = re.compile(r"[A-Za-z][A-Za-z0-9_-]{0,63}")


@step(
    "raise",
    Spec(
        title="Raise an error",
        icon="circle-alert",
        search_terms=("throw", "fail", "exception"),
        summary=(
            "Fail the document with a custom error code, or re-raise the caught error in a `catch`."
        ),
        fields={
            "code": Field.text(
                "Error code, which `retry.errors` and `catch.errors` can match.", required=False
            ),
            "message": Field.template(
                "Human-readable error message. Requires `code`.", required=False
            ),
        },
        example=Example(
            config='{type: raise, code: NO_STOCK, message: "no ${article} left"}',
            given=({"article": "A1"},),
            gives=(("NO_STOCK", "no A1 left"),),
        ),
    ),
)
class Raise(CoreCapabilities, standard=True):
    """Fails every document that reaches it."""

    data_flow = FILTERS
    purpose = Purpose.CHECK
    is_quick = True
    reads_context = True
    raises_error = True
    keeps_values = True

    def __init__(self, config: Config) -> None:
        self._code = config.optional_text("code")
        message = config.optional_template("message")
        self._message = message and within(message, PLAIN)
        if self._code is not None and not _CODE.fullmatch(self._code):
            raise InvalidConfig(
                f"code: {self._code!r} must start with a letter and have at most 64 letters, "
                "digits, - and _"
            )
        if self._code is None and self._message is not None:
            raise InvalidConfig(
                "message: requires code; without a code, the caught error is re-raised"
            )

    def process(self, document: Document, context: StepContext) -> NoReturn:
        """Raise a `StepError` with the configured code, or re-raise the caught error."""
        if self._code is not None:
            text = self._message.text(document, context.names) if self._message else self._code
            raise StepError(text, error_class=ErrorClass.RAISED, error_code=self._code)
        error = context.names.error
        if not isinstance(error, dict):
            raise data_error("raise without a code is only allowed inside a catch", field="code")
        raise StepError(
            str(error.get("message", "")),
            error_class=ErrorClass(error.get("class", ErrorClass.PERMANENT)),
            error_code=str(error.get("code", "")),
            failed_step=str(error.get("step", "")),
            response={name: error[name] for name in _RESPONSE_FIELDS if name in error},
        )
