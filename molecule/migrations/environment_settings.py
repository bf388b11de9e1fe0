"""Update the connection fields and routes in environment settings that releases up to 0.8.0 stored.

An override does not name its connector, so an ambiguous field is recognized by its value too.
"""

from typing import Any, Final

from molecule.migrations import process_files
from molecule.model.codec import lossless_json, stored_settings

_FORMER_NAMES: Final = ("at_once", "refuses_by_503", "written")
_KEY_ENCODINGS: Final = ("text", "hex", "base64")


def migrate(settings: bytes) -> bytes:
    """Return the settings in today's form. If they already have it, the bytes stay the same."""
    if not any(name.encode() in settings for name in _FORMER_NAMES):
        return settings
    stored = lossless_json.loads_stored(settings)
    before = stored_settings.encode(stored)
    for section in (stored, *stored.get("sites", {}).values()):
        for overrides in section.get("connections", {}).values():
            _rename_overrides(overrides)
    for route in stored.get("routes", {}).values():
        _quote_errors_only_on_request(route["written"], route.get("route", {}))
    for files in (stored.get("route_files", {}), stored.get("connection_files", {})):
        for path, text in files.items():
            if process_files.may_be_old(path, text):
                files[path] = process_files.migrate(path, {path: text}).text
    after = stored_settings.encode(stored)
    return settings if after == before else after


def _quote_errors_only_on_request(written: dict[str, Any], parsed: dict[str, Any]) -> None:
    """0.8.0 stored its default, `true`, and stored no choice for a route without `failures`."""
    if written.get("error_messages") is True:
        parsed["error_messages"] = True
    elif "error_messages" not in written and "error_messages" in parsed:
        parsed["error_messages"] = False


def _rename_overrides(overrides: dict[str, Any]) -> None:
    _rename(overrides, "refuses_by_503", "treat_503_as_definite")
    if overrides.get("written") in _KEY_ENCODINGS:
        _rename(overrides, "written", "encoding")
    if isinstance(auth := overrides.get("auth"), dict) and auth.get("type") == "hmac":
        _rename(auth, "written", "encoding")


def _rename(fields: dict[str, Any], former: str, current: str) -> None:
    if former in fields:
        fields.setdefault(current, fields.pop(former))
