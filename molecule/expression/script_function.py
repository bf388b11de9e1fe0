"""Call custom functions that are written in JavaScript. A higher layer supplies the sandbox."""

from collections.abc import Iterable, Sequence
from contextlib import suppress
from dataclasses import dataclass
from typing import Any, Final, Protocol

import orjson

from molecule.expression.custom_function import function_error
from molecule.model.codec import lossless_json
from molecule.model.effect import ErrorClass
from molecule.model.errors import StepError
from molecule.model.types.exact_number import SAFE_INTEGER_MAX, ExactNumber

JAVASCRIPT: Final = "javascript"
"""The name of the language, of its extra, and of the feature in a version's `components`."""


class ScriptError(Exception):
    """An error caused by a script. `line` starts at 1, and is 0 if no line is responsible."""

    def __init__(self, message: str, line: int = 0, *, is_limit: bool = False) -> None:
        super().__init__(message)
        self.message, self.line, self.is_limit = message, line, is_limit


class SandboxLost(Exception):
    """The sandbox returned no result, and the script is not known to be the cause."""

    def as_step_error(self, where: str) -> StepError:
        return StepError(
            f"{where}: {self}", error_class=ErrorClass.TRANSIENT_DEFINITE, error_code="sandbox_lost"
        )


class SandboxedCode(Protocol):
    """Code in a sandbox. Its methods raise `ScriptError` and `SandboxLost`."""

    def check(self) -> None:
        """Check the syntax. Raises `InvalidConfig` if the engine is not installed."""

    def run(self, arguments_json: str, *, now_ms: int, seed: int) -> str:
        """Call the code with a JSON array of arguments, and return the result as JSON."""

    def run_many(
        self, arguments_jsons: Sequence[str], *, now_ms: int, seed: int
    ) -> list[str | None]:
        """Return what `run` does for each array, or None where `run` must be called to find out."""


class SandboxedFunction(SandboxedCode, Protocol):
    def run_ahead(self, arguments_jsons: Iterable[str], *, now_ms: int, seed: int) -> None:
        """Make later calls of `run` with these arguments faster."""


@dataclass(frozen=True, slots=True)
class ScriptCall:
    """The `call` of a function that runs in a sandbox."""

    name: str
    file: str
    code: SandboxedFunction

    def run_ahead(self, calls: Iterable[object], now_ms: int, seed: int) -> None:
        """Prepare the results for several lists of arguments. A call reports any error."""
        with suppress(SandboxLost, orjson.JSONEncodeError):
            texts = [
                lossless_json.dumps(_for_javascript(arguments)).decode() for arguments in calls
            ]
            self.code.run_ahead(texts, now_ms=now_ms, seed=seed)

    def __call__(self, arguments: object, now_ms: int, seed: int) -> Any:
        """Return the result. Raises `ExpressionError`, or `StepError` if the sandbox is lost."""
        try:
            text = lossless_json.dumps(_for_javascript(arguments)).decode()
            result = self.code.run(text, now_ms=now_ms, seed=seed)
            return orjson.loads(result) if result[0] == '"' else lossless_json.loads(result)
        except ScriptError as error:
            where = f"{self.file}:{error.line}" if error.line else self.file
            message = f"{error.message} in ${self.name} ({where})"
            raise function_error(message, limit=error.is_limit) from None
        except SandboxLost as lost:
            raise lost.as_step_error(f"${self.name}") from None
        except orjson.JSONEncodeError:
            raise function_error(f"${self.name}: each argument must be a JSON value") from None
        except ValueError as error:
            raise function_error(f"${self.name}: the result is not valid JSON: {error}") from None


def _for_javascript(value: Any) -> Any:
    """Return arguments in which a number beyond 2^53, which JavaScript would round, is a string."""
    if isinstance(value, list):
        return list(map(_for_javascript, value))
    if isinstance(value, dict):
        return {name: _for_javascript(cell) for name, cell in value.items()}
    is_large = isinstance(value, int | ExactNumber) and abs(float(value)) > SAFE_INTEGER_MAX
    return str(value) if is_large else value
