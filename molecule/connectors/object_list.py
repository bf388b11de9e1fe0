"""The `object.list` operation."""

from molecule.component.contract import CallContext, Reply, Request
from molecule.component.registry import operation
from molecule.component.spec import Example, Spec
from molecule.connectors.file import FileFacts
from molecule.connectors.file_list import FIELDS, ListFiles, is_listed
from molecule.connectors.object import Objects, lying_in


@operation(
    "object.list",
    Spec(
        summary="List the objects in a folder, with their names, sizes and modification times.",
        fields=FIELDS,
        effect=None,
        connection=True,
        reads_outside=True,
        errors=(
            "permanent: access denied, or bucket not found. data: path outside the "
            "prefix. limit: more than `files_max` objects. transient.definite: "
            "connection failure, 429, 503. transient.unknown: timeout, other 5xx "
            "statuses. A missing folder is listed as empty."
        ),
        across_failover="The folder is listed again, and its contents may have changed.",
        example=Example(
            config="{type: object.list, connection: lake, path: '${airline}', pattern: '*.csv'}",
            given=({"airline": "UA"},),
            gives=(("list UA/*.csv", {"path": "UA", "pattern": "*.csv"}),),
        ),
    ),
)
class ObjectList(ListFiles):
    """Lists the objects directly in a folder, without descending into subfolders."""

    async def perform(self, client: Objects, request: Request, call: CallContext) -> Reply:
        """Return all matching objects; never return a partial list."""
        folder, pattern = request.body["path"], request.body["pattern"]
        async with client.calling(folder, call) as calling:
            calling.before_send()
            listed = await client.store.list_with_delimiter_async(folder or None)
        found: list[FileFacts] = []
        for facts in lying_in(folder, listed["objects"]):
            if is_listed(facts.name, pattern):
                self.add(facts, found, folder)
        return self.reply(found, folder)
