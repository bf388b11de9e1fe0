"""Create an expression engine with the built-in functions."""

from molecule.expression.engine import BUILT_IN, Engine
from molecule.expression.evaluator.library import Library
from molecule.model.settings.limits import Limits


def create_engine(name: str, limits: Limits) -> Engine:
    """Create an engine. Its name labels the generated code in profiles and tracebacks."""
    return Engine(Library(name, BUILT_IN, limits))
