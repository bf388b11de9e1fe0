"""The `sftp.list` and `ftp.list` operations."""

from molecule.component.contract import CallContext, Reply, Request
from molecule.component.registry import operation
from molecule.component.spec import Example, Spec
from molecule.connectors.file import FileFacts
from molecule.connectors.file_list import FIELDS, ListFiles, is_listed
from molecule.connectors.remote_files import RemoteFiles


def _spec(connector: str) -> Spec:
    return Spec(
        summary=(
            "List the files in a server folder, with their names, sizes and modification times."
        ),
        fields=FIELDS,
        effect=None,
        connection=True,
        reads_outside=True,
        errors=(
            "permanent: folder not found, access denied, or credentials rejected. data: "
            "path outside the root. limit: more than `files_max` files. "
            "transient.definite: server error."
        ),
        across_failover="The folder is listed again, and its contents may have changed.",
        example=Example(
            config=(
                f"{{type: {connector}.list, connection: inbox, path: '${{airline}}', "
                "pattern: '*.csv'}"
            ),
            given=({"airline": "UA"},),
            gives=(("list UA/*.csv", {"path": "UA", "pattern": "*.csv"}),),
        ),
    )


@operation("sftp.list", _spec("sftp"))
@operation("ftp.list", _spec("ftp"))
class RemoteList(ListFiles):
    """Lists a folder on an FTP or SFTP server."""

    async def perform(self, client: RemoteFiles, request: Request, call: CallContext) -> Reply:
        """Return all matching files; never return a partial list."""
        folder, pattern = request.body["path"], request.body["pattern"]
        found: list[FileFacts] = []
        async with client.at_work(call, folder or client.root) as (login, fence):
            fence()
            files = login.session.files(
                await login.folder(folder), lambda name: is_listed(name, pattern)
            )
            async for file in files:
                self.add(file, found, folder)
        return self.reply(found, folder)
