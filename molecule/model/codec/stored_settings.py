"""Encode an environment's settings, whose bytes identify them in a cluster and at its sites."""

from collections.abc import Mapping
from typing import Any

import orjson

from molecule.model.codec import lossless_json


def encode(settings: Mapping[str, Any]) -> bytes:
    """Sort all names, except inside a value, which can become part of a document."""
    stored = _with_written_values(settings)
    if sites := settings.get("sites"):
        stored["sites"] = {site: _with_written_values(own) for site, own in sites.items()}
    return lossless_json.dumps(stored, option=orjson.OPT_SORT_KEYS)


def _with_written_values(section: Mapping[str, Any]) -> dict[str, Any]:
    written = {
        name: orjson.Fragment(lossless_json.dumps(value))
        for name, value in section.get("values", {}).items()
        if isinstance(value, dict | list)
    }
    return {**section, "values": {**section["values"], **written}} if written else dict(section)
