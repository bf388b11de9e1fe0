"""Give another kind of file server the steps and the watch trigger of `sftp`.

Subclass `RemoteFiles`, and return a `Session` from its `log_in`. Then declare a subclass of each
operation and of `RemoteWatch`, with the matching spec. The `smb` connector is built this way.
"""

from typing import Final

from molecule.connectors.file.connector import FileInfo, FileLocked
from molecule.connectors.file.outgoing import Outgoing
from molecule.connectors.file.path_style import PathStyle
from molecule.connectors.remote.connector import FIELDS, RemoteFiles, Session
from molecule.connectors.remote.delete import RemoteDelete, delete_spec
from molecule.connectors.remote.list import RemoteList, list_spec
from molecule.connectors.remote.move import RemoteMove, move_spec
from molecule.connectors.remote.read import RemoteRead, read_spec
from molecule.connectors.remote.watch import RemoteWatch, watch_spec
from molecule.connectors.remote.write import RemoteWrite, write_spec
from molecule.model.naming.unc_paths import UncPath, parse_unc_path

REMOTE_FIELDS: Final = FIELDS
"""The connection fields that `RemoteFiles` reads, apart from `host`, `port` and `user`."""

__all__ = [
    "REMOTE_FIELDS",
    "FileInfo",
    "FileLocked",
    "Outgoing",
    "PathStyle",
    "RemoteDelete",
    "RemoteFiles",
    "RemoteList",
    "RemoteMove",
    "RemoteRead",
    "RemoteWatch",
    "RemoteWrite",
    "Session",
    "UncPath",
    "delete_spec",
    "list_spec",
    "move_spec",
    "parse_unc_path",
    "read_spec",
    "watch_spec",
    "write_spec",
]
