"""Create an expression engine from a JSONata library and Molecule's added functions."""

from molecule.config import Limits
from molecule.expression import decimals, instants, values
from molecule.expression.engine import Bounds, Compiler, Engine, WorkedS
from molecule.expression.library import Library
from molecule.model.errors import InvalidConfig


def make(name: str, limits: Limits, *, worked_s: WorkedS | None = None) -> Engine:
    """Create the engine called `name`: `jlens`, or the optional `jsonata-python`.

    If `worked_s` is given, an evaluation that timed out because it was starved of CPU is retried.
    """
    functions = (
        *decimals.functions(limits.expression_digits_max),
        *instants.functions(),
        *values.functions(limits.expression_function_bytes_max),
        *(values.checked() if name == "jlens" else ()),
    )
    return Library(
        _compiler(name, Bounds.of(limits), worked_s), {one.name: one for one in functions}
    )


def _compiler(name: str, bounds: Bounds, worked_s: WorkedS | None) -> Compiler:
    if name == "jlens":
        from molecule.expression.jlens_engine import JlensEngine

        return JlensEngine(bounds, worked_s)
    if name == "jsonata-python":
        from molecule.expression.jsonata_python_engine import JsonataPythonEngine

        return JsonataPythonEngine(bounds)
    raise InvalidConfig(
        f"unknown expression engine {name}; use jlens or jsonata-python", engine=name
    )
