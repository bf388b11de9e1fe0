"""The events that all histories share: an operator's commands, and a worker's crash."""

from itertools import count

from molecule.model.errors import NotFound
from tests.fakes.node_side import OwnerDied


class Commands:
    """A base class for a player with a `node`. A number chooses one of the possible items."""

    async def bulk(self, action, selection=None):
        return await self.node.bulk(action, selection)

    async def crash(self, commits):
        """Kill the worker just before the commits with these numbers."""
        numbers = count()

        async def die(_):
            if (number := next(numbers)) == max(commits):
                self.node.before_commit = None
            if number in commits:
                raise OwnerDied

        self.node.before_commit = die

    async def _pick(self, resource, number, **query):
        items = (await self.node.read(resource, **query))["items"]
        # A producer stands for the source system, which the operator does not control.
        items = [one for one in items if one["process"] != "producer"]
        if not items:
            raise NotFound("nothing has failed")
        return items[::-1][number % len(items)]["id"]

    async def retry(self, number):
        await self.node.retry(await self._pick("executions", number))

    async def resume(self, number):
        name = await self._pick("executions", number, state="FAILED")
        await self.node.act("resume_execution", name)

    async def redrive(self, number):
        await self.node.act("redrive", await self._pick("deadletters", number))

    async def retry_all(self, _):
        await self.bulk("retry")

    async def redrive_all(self, _):
        await self.bulk("redrive")

    async def repair(self, number):
        await self.bulk("repair", {"execution": await self._pick("executions", number)})

    async def repair_all(self, _=0):
        return await self.bulk("repair")
