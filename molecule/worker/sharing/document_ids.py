"""Find the request of a document. In a shared run, request number n enters as the document `n`."""

from molecule.model.naming.ids import DocumentId


def request_of(document: str) -> int:
    """Return the number of the request from which a document descends."""
    return int(document.partition(".")[0])


def id_alone(document: str) -> DocumentId:
    """Return the id that a document would have if its request ran alone."""
    _, dot, rest = document.partition(".")
    return DocumentId(f"0{dot}{rest}")
