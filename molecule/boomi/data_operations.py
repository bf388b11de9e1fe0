"""Recognize the operations of a Data Process shape."""

from typing import Final
from xml.etree.ElementTree import Element

from molecule.boomi.translation import numeric_order

_NAMES: Final = {
    "1": "Search/Replace",
    "2": "PGP Encrypt",
    "4": "Zip",
    "5": "Unzip",
    "6": "Base64 Encode",
    "7": "Base64 Decode",
    "8": "Split Documents",
    "9": "Combine Documents",
    "12": "Custom Scripting",
    "16": "XSLT Transformation",
}
"""The operations whose numbers are known. The others are recognized by their fixed names."""
READS_BYTES: Final = frozenset(
    {"Unzip", "Zip", "PGP Decrypt", "PGP Encrypt", "Character Decode", "Base64 Encode"}
)


def named_operations(options: Element) -> list[tuple[Element, str]]:
    """Return each operation with its name, in the order in which they run."""
    ordered = sorted(options, key=lambda element: numeric_order(element.get("index", "")))
    return [
        (each, _NAMES.get(each.get("processtype", ""), each.get("name", ""))) for each in ordered
    ]
