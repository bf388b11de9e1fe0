"""Generate an environment file that parses back to the same stored settings.

The cluster does not store comments or key order, so the original ones are not reproduced.
"""

import math
import re
from collections.abc import Mapping, Sequence
from typing import Any, Final

import yaml

from molecule.model.types.exact_number import ExactNumber, SpelledFloat

FLAGS: Final = ("draft_writes", "require_replay", "strict")
"""The settings that are only on or off. They are stored only while they are on."""
_PLAIN: Final = re.compile(r"[A-Za-z][A-Za-z0-9_.-]*")
_INCLUDES: Final = "# Includes console changes:"
_INCLUDES_LINE: Final = re.compile(_INCLUDES.encode() + rb"([0-9a-f ]*)\r?\n")
_CHANGES_PER_LINE: Final = 4


def format_environment(settings: Mapping[str, Any]) -> str:
    """Return the text of `environments/NAME.yaml` for these settings, omitting empty sections."""
    parts: dict[str, Any] = {"environment": settings["environment"]}
    parts |= {name: settings[name] for name in ("values", "connections") if settings[name]}
    if settings.get("routes"):
        parts["routes"] = {name: route["written"] for name, route in settings["routes"].items()}
    parts |= {name: settings[name] for name in ("sites", "key_tables") if settings.get(name)}
    text: str = yaml.dump(
        parts, Dumper=PortableDumper, sort_keys=False, allow_unicode=True, width=math.inf
    )
    text += "".join(f"{name}: on\n" for name in FLAGS if settings.get(name))
    for section in filter(settings.get, ("triggers", "record_documents")):
        text += f"{section}:\n"
        for process, is_on in sorted(settings[section].items()):
            key = '"*"' if process == "*" else process
            text += f"  {key}: {'on' if is_on else 'off'}\n"
    return text


def format_included_changes(changes: Sequence[str]) -> str:
    """Return the comment by which an export records that it started from these console changes."""
    starts = range(0, len(changes), _CHANGES_PER_LINE)
    return "".join(
        f"{_INCLUDES} {' '.join(changes[at : at + _CHANGES_PER_LINE])}\n" for at in starts
    )


def included_changes(file: bytes) -> set[str]:
    """Return the IDs in the comment of `format_included_changes`."""
    return set(b" ".join(_INCLUDES_LINE.findall(file)).decode().split())


def without_included_changes(file: bytes) -> bytes:
    """Return a file without the comment of `format_included_changes`."""
    return _INCLUDES_LINE.sub(b"", file)


class PortableDumper(yaml.SafeDumper):
    """Quotes every string that another YAML version could read as a different type."""

    def ignore_aliases(self, data: Any) -> bool:  # noqa: ARG002 - the library's signature
        """Never write aliases, because the parser rejects them."""
        return True


def _represent_string(dumper: yaml.SafeDumper, text: str) -> yaml.ScalarNode:
    style = None if _PLAIN.fullmatch(text) else '"'
    return dumper.represent_scalar("tag:yaml.org,2002:str", text, style=style)


def _represent_spelled_float(dumper: yaml.SafeDumper, number: SpelledFloat) -> yaml.ScalarNode:
    if "e" in number.digits:  # YAML 1.1 reads most of JSON's exponents as strings.
        return dumper.represent_float(float(number))
    return dumper.represent_scalar("tag:yaml.org,2002:float", number.digits)


def _represent_number(dumper: yaml.SafeDumper, number: ExactNumber) -> yaml.ScalarNode:
    if not number.is_integer:  # The parser would round a long fraction.
        return _represent_string(dumper, str(number))
    return dumper.represent_scalar("tag:yaml.org,2002:int", str(number))


PortableDumper.add_representer(str, _represent_string)
PortableDumper.add_representer(ExactNumber, _represent_number)
PortableDumper.add_representer(SpelledFloat, _represent_spelled_float)
