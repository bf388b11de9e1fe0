"""The text of an environment gives back the settings that it was written from."""

from typing import Any

import orjson
from hypothesis import given, settings
from hypothesis import strategies as st

from molecule.definition import package
from molecule.definition.resources import environment_export
from tests.unit.definition.builders import REGISTRY

PROCESS = b"molecule: 2\nprocess: p\nsteps:\n  - {id: see, type: log, message: hello}\n"

TEXTS = st.text(max_size=8) | st.sampled_from(
    [
        "NO",
        "on",
        "1e5",
        "007",
        "~",
        "null",
        "2013-01-01",
        "a: b",
        "# c",
        "0x1F",
        "1_000",
        " a ",
        "x\ny",
    ]
)
NUMBERS = st.integers(-(2**53) + 1, 2**53 - 1) | st.floats(allow_nan=False, allow_infinity=False)
VALUES = st.recursive(
    st.none() | st.booleans() | NUMBERS | TEXTS,
    lambda inner: st.lists(inner, max_size=3) | st.dictionaries(TEXTS, inner, max_size=3),
    max_leaves=6,
)


def settings_of(text: str) -> dict[str, Any]:
    files = {"environments/dev.yaml": text.encode(), "processes/p.yaml": PROCESS}
    built = package.build(files, "dev", REGISTRY)
    assert built.findings == ()
    found: dict[str, Any] = orjson.loads(built.environment_settings)
    return found


@settings(deadline=None, max_examples=60)
@given(st.dictionaries(TEXTS, VALUES, max_size=4), st.dictionaries(TEXTS, VALUES, max_size=2))
def test_an_exported_environment_parses_to_the_same_settings(values: Any, address: Any) -> None:
    wanted = {
        "environment": "dev",
        "values": values,
        "connections": {"desk": address},
        "triggers": {"p": True},
    }
    assert settings_of(environment_export.format_environment(wanted)) == wanted
