"""Check responses against their models."""

from collections.abc import Mapping
from typing import Any

from pydantic import TypeAdapter

from molecule.model.codec import lossless_json
from molecule.model.responses.filtering import ResponseFilter


class _Unfiltered(ResponseFilter):
    def disclose(self, _sensitivity, value, _shape, /):
        return value


def assert_declared(view: Mapping[str, Any], model: type) -> None:
    """Fail if a filter would drop a field, because the model lacks it or gives it another type."""
    sent = lossless_json.loads_stored(lossless_json.dumps(view))
    assert _Unfiltered().record(model, sent) == sent


def assert_matches(view: Mapping[str, Any], model: type) -> None:
    """Fail unless the view has every required field, and only declared ones."""
    TypeAdapter(model).validate_python(view)
    assert_declared(view, model)
