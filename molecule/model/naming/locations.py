"""Convert the name of a node's location to and from its stored form."""

from typing import Final

DEFAULT_LOCATION: Final = "primary"


def stored_location(location: str) -> str:
    """Return the form for rows and messages. The default is left out."""
    return "" if location == DEFAULT_LOCATION else location


def location_name(stored: str) -> str:
    """Return the name of a location that `stored_location` encoded."""
    return stored or DEFAULT_LOCATION
