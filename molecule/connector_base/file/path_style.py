"""The ways in which file systems spell and compare paths."""

from molecule.expression.places import FILE_PATH


class PathStyle:
    """How a file system spells and compares paths. Subclass it for other rules than POSIX's."""

    place = FILE_PATH
    """The syntax of a template for a path."""

    def normalize(self, path: str) -> str:
        """Return `path` with `/` as the separator. Raises a data error if it cannot exist."""
        return path

    def comparable(self, path: str) -> str:
        """Return a form of a path or pattern that is equal for all its spellings."""
        return path
