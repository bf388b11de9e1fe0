"""The `sftp.move` and `ftp.move` operations.

Unlike `file.move`, these cannot mark the file that they move. If a retry finds the source missing
and the destination present, it must assume that its earlier attempt moved the file.
"""

from molecule.component.contract import CallContext, Reply, Request
from molecule.component.registry import operation
from molecule.component.spec import Example, Spec
from molecule.connectors.file_move import FIELDS, MoveFile, gone, taken
from molecule.connectors.remote_files import RemoteFiles


def _spec(connector: str) -> Spec:
    return Spec(
        summary="Move a file on the server for each document, using a rename.",
        fields=FIELDS,
        effect=None,
        connection=True,
        errors=(
            "permanent: file not found, destination exists, access denied, credentials "
            "rejected, or a folder or link. data: path outside the root. "
            "transient.definite: server error. transient.unknown: no response to the "
            "rename."
        ),
        across_failover=(
            "The move counts as done if the source is missing and the destination "
            "exists. If a new file has the old name, it is moved with `if_exists: "
            "replace`; otherwise the step fails."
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
class RemoteMove(MoveFile):
    """Moves a file on an FTP or SFTP server."""

    async def perform(self, client: RemoteFiles, request: Request, call: CallContext) -> Reply:
        """Rename the file, unless an earlier attempt already did."""
        name, to = request.body["path"], request.body["to"]
        async with client.at_work(call, name) as (login, fence):
            here, there = await login.look(name), await login.look(to)
            if here is None:
                if there is None:
                    raise gone(name)
                return Reply(({"path": to},), f"{name}: already moved")
            if there is not None and not self.replaces:
                raise taken(to)
            source, target = await login.place(name), await login.place(to, makes=True)
            try:
                await login.session.rename(
                    source, target, replaces=self.replaces, before_send=fence
                )
            except ConnectionError:
                raise
            except OSError:
                # Many servers do not report that the destination exists, so check.
                if not self.replaces and await login.look(to) is not None:
                    raise taken(to) from None
                raise
        return Reply(({"path": to},), f"{name}: moved")
