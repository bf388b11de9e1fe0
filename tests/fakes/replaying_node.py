"""A node that runs executions, and then replays them through its gateway service."""

import orjson
from pydantic import TypeAdapter

from molecule.access.policy import ADMIN
from molecule.model.responses.replays import ReplayPage
from molecule.wire.v1 import door_pb2 as d
from tests.adapters.node.design.conftest import DesignApi

_PAGE = TypeAdapter(ReplayPage)


class ReplayingNode:
    """Wraps a `WorkingNode` whose process is `job` in `dev`."""

    def __init__(self, working):
        self.working, self.files = working, {}
        self.api = DesignApi(working.gateway, working.node.ask_worker)
        self._actor = ADMIN
        working.gateway.service._guard.authenticator.validators.append(self._authenticate)

    async def _authenticate(self, credentials):
        return self._actor if credentials.bearer == "replayer" else None

    async def deploy(self, files):
        self.files = files
        await self.working.apply(files)

    async def run(self, *values):
        """Run one execution for each value, and return their ids."""
        names = [await self.working.submit(value) for value in values]
        await self.working.settle()
        return names

    def edited(self, old="", new=""):
        assert any(old in text for text in self.files.values())
        return {path: text.replace(old, new) for path, text in self.files.items()}

    async def page(self, action="replay", *, actor=ADMIN, files=None, **arguments):
        self._actor = actor
        request = d.ActRequest(
            credentials=d.Credentials(bearer="replayer"),
            action=action,
            id="job",
            json=orjson.dumps({"environment": "dev", "window_ms": 2**50, **arguments}),
            files={path: text.encode() for path, text in (files or {}).items()},
        )
        return orjson.loads((await self.working.gateway.service.act(request)).json)

    async def replay(self, **body):
        """Return the last page, with the examples of all pages."""
        examples, cursor = [], None
        while True:
            page = _PAGE.validate_python(await self.page(**body, cursor=cursor))
            examples += page["examples"]
            if not (cursor := page["next"]):
                return page | {"examples": examples}
