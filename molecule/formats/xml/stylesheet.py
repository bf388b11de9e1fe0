"""Find the text of an XSLT stylesheet, which is inline or in a repository's `schemas/` folder."""

import posixpath
from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Final

from molecule.formats.xml.documents import InvalidXml, decode_xml
from molecule.formats.xml.schema import FOLDER
from molecule.model.errors import InvalidConfig

_UNAVAILABLE: Final = (
    '<stylesheet version="3.0" xmlns="http://www.w3.org/1999/XSL/Transform"><template match="/">'
    '<message terminate="yes">the file is not available</message></template></stylesheet>'
)


@dataclass(frozen=True, slots=True)
class Stylesheet:
    """A stylesheet's text, and the repository file that holds it, if any."""

    text: str
    files: Mapping[str, str] = field(default_factory=dict)


def load_stylesheet(source: str, files: Mapping[str, bytes] | None) -> Stylesheet:
    """Return the stylesheet at a repository path, or an inline one. Raises `InvalidConfig`.

    Without `files`, a path yields a stylesheet that fails every document.
    """
    if source.lstrip().startswith("<"):
        return Stylesheet(decode_xml(source))
    if files is None:
        return Stylesheet(_UNAVAILABLE)
    path = posixpath.normpath(source)
    if not path.startswith(FOLDER) or path not in files:
        raise InvalidConfig(f"{path} is not a file in the repository's {FOLDER} folder")
    try:
        text = decode_xml(files[path])
    except InvalidXml as error:
        raise InvalidConfig(f"{path}: {error}") from None
    return Stylesheet(text, {path: text})
