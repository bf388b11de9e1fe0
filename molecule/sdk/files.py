"""Give another kind of file server the steps and the watch trigger of `sftp`.

Subclass `RemoteFiles`, and return a `Session` from its `log_in`. Then declare a subclass of each
operation and of `RemoteWatch`, with the matching spec. The `smb` connector is built this way.
"""

from typing import Final

from molecule.connector_base.file.connector import FileInfo, FileLocked
from molecule.connector_base.file.outgoing import Outgoing
from molecule.connector_base.file.path_style import PathStyle
from molecule.connector_base.remote.connector import FIELDS, RemoteFiles, Session
from molecule.connector_base.remote.delete import RemoteDelete, delete_spec
from molecule.connector_base.remote.list import RemoteList, list_spec
from molecule.connector_base.remote.move import RemoteMove, move_spec
from molecule.connector_base.remote.read import RemoteRead, read_spec
from molecule.connector_base.remote.watch import RemoteWatch, watch_spec
from molecule.connector_base.remote.write import RemoteWrite, write_spec
from molecule.expression.places import WINDOWS_PATH
from molecule.model.naming.unc_paths import UncPath, parse_unc_path

REMOTE_FIELDS: Final = FIELDS
"""The connection fields that `RemoteFiles` reads, apart from `host`, `port` and `user`."""

__all__ = [
    "REMOTE_FIELDS",
    "WINDOWS_PATH",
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
