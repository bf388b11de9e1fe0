"""The `sftp.move` and `ftp.move` operations.

Unlike `file.move`, these cannot mark the file that they move. If a retry finds the source missing
and the destination present, it must assume that its earlier attempt moved the file.
"""

from molecule.component.contract import CallContext, Reply, Request
from molecule.component.registry import operation
from molecule.component.spec import Example, Spec
from molecule.connectors.file.move import FIELDS, BaseMove, already_exists_error, not_found_error
from molecule.connectors.remote.connector import RemoteFiles


def _spec(connector: str) -> Spec:
    return Spec(
        summary="Move a file on the server for each document, using a rename.",
        fields=FIELDS,
        effect=None,
        connection=True,
        errors=(
            "permanent: file not found, destination exists, access denied, credentials "
            "rejected, or the path is a folder or link. data: path outside the root. "
            "transient.definite: server error. transient.unknown: no response to the "
            "rename."
        ),
        across_failover=(
            "The move counts as done if the source is missing and the destination "
            "exists. If a new file has taken the source name after the move, the retry "
            "moves that file too when `if_exists` is `replace`, and fails otherwise."
        ),
        example=Example(
            config=f"{{type: {connector}.move, connection: inbox, path: '${{path}}', to: done/}}",
            given=({"path": "orders/7.json"},),
            gives=(
                (
                    "move orders/7.json to done/7.json",
                    {"path": "orders/7.json", "to": "done/7.json"},
                ),
            ),
        ),
    )


@operation("sftp.move", _spec("sftp"))
@operation("ftp.move", _spec("ftp"))
class RemoteMove(BaseMove):
    """Moves a file on an FTP or SFTP server."""

    async def perform(self, client: RemoteFiles, request: Request, call: CallContext) -> Reply:
        """Rename the file, unless an earlier attempt already did."""
        name, to = request.body["path"], request.body["to"]
        async with client.session_for_call(call, name) as (login, fence):
            source_info, target_info = await login.stat_file(name), await login.stat_file(to)
            if source_info is None:
                if target_info is None:
                    raise not_found_error(name)
                return Reply(({"path": to},), f"{name}: already moved")
            if target_info is not None and not self.replaces:
                raise already_exists_error(to)
            source, target = (
                await login.resolve_file(name),
                await login.resolve_file(to, create=True),
            )
            try:
                await login.session.rename(
                    source, target, replaces=self.replaces, before_send=fence
                )
            except ConnectionError:
                raise
            except OSError:
                # Many servers do not report that the destination exists, so check.
                if not self.replaces and await login.stat_file(to) is not None:
                    raise already_exists_error(to) from None
                raise
        return Reply(({"path": to},), f"{name}: moved")
