"""A write log for attempts at one input that run one after another."""

import base64

from molecule.model.records.write_claims import GRANTED
from molecule.wire.v1 import worker_pb2 as w
from molecule.wire.v1.write_log_pb2 import WriteEntry, WritePage


class WriteLog:
    def __init__(self):
        self.entries, self._attempt, self._origin = {}, 0, ""

    def start_attempt(self, origin):
        self._attempt, self._origin = self._attempt + 1, origin

    def report(self, report):
        self._add(*report.unclaimed)
        for one in report.ended:
            self.entries[self._attempt, one.number].outcome = one.outcome

    def claim(self, command):
        self.report(command.report)
        self._add(*command.in_flight, command.claim)
        page = WritePage(entries=[x for x in self.entries.values() if x.token != self._attempt])
        value = base64.b64encode(page.SerializeToString())
        return w.WordOutcome(applied=True, answer=GRANTED, value=value)

    def _add(self, *entries):
        for entry in (one for one in entries if one.number):
            stamped = WriteEntry(token=self._attempt, origin=self._origin)
            stamped.MergeFrom(entry)
            self.entries[self._attempt, entry.number] = stamped
