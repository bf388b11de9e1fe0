"""Run the worker's list thread as a greenlet, so that the seed decides when it continues."""

import asyncio

from greenlet import getcurrent, greenlet

from molecule.worker.spilling.batch_store import BatchStore
from molecule.worker.steps.long_lists import LongLists


class _Store(BatchStore):
    def wait_for(self, work):
        self._check_open()
        return getcurrent().parent.switch(work)


class SimulatedLists(LongLists):
    """The lists of one attempt, whose blocking calls suspend the calling task instead."""

    def __init__(self, *arguments, **options):
        super().__init__(*arguments, **options)
        self._turn = asyncio.Lock()

    def _new_store(self):
        return _Store(self._documents, self._spill, self.size)

    async def in_thread(self, work, *arguments):
        async with self._turn:
            thread = greenlet(work)
            result = await asyncio.to_thread(thread.switch, *arguments)
            try:
                while not thread.dead:
                    try:
                        reply = await result()
                    except Exception as error:  # noqa: BLE001 - it belongs to the blocked call
                        result = thread.throw(error)
                    else:
                        result = thread.switch(reply)
            finally:
                thread.throw()
            return result
