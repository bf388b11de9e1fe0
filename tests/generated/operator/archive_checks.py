"""Check each execution of a recurring load that archives the versions of its rows.

After an undisturbed run, each current version must have been delivered, filtered or dropped, or be
a dead letter.
"""

from collections import defaultdict

from tests.generated.operator.sources import full_row


class ArchiveChecks:
    def __init__(self, plan, node, source, targets):
        self._plan, self._node, self._source, self._targets = plan, node, source, targets
        self._settled, self._by_origin = set(), defaultdict(set)
        self._behind_position = set()
        """The versions that an undisturbed run has read, which need not come again."""

    async def after_execution(self, order):
        plan, sql, refused = self._plan, self._targets.sql, self._targets.refused
        await self._targets.wait_for_rollback()
        view = await self._node.read("execution", order.execution)
        # A retry cannot tell which changes it has inserted if the source has changed again.
        may_fail = refused or (view["error_code"] == "source_changed" and "diff" in plan.source)
        assert may_fail or view["state"] != "FAILED", f"the load failed: {view['error']}"
        for row in sql("SELECT * FROM archive"):
            assert row == full_row(*self._source.changes[row[2]]), f"a row arrived as {row}"
        written = [version for (version,) in sql("DELETE FROM arrivals RETURNING *")]
        earlier = self._by_origin[view["origin"]]
        new = set(written) - earlier
        if view["origin"] != view["id"] and plan.on_error == "drop":
            # A retry owns the claims of its original, and may deliver a row that was dropped.
            new &= set().union(*self._by_origin.values())
        for version in written:
            assert plan.archive != "keyed insert" or version not in earlier, (
                f"version {version} was inserted twice"
            )
            earlier.add(version)
        self._settled.update(written)
        if plan.on_error == "drop":
            self._settled |= {
                v for id_, _, v in self._source.current() if ("archive", id_) in refused
            }
        if view["begins_at"] or view.get("resumed_at"):
            return
        # A cursor reads the rows at its saved value again.
        known = self._behind_position - {max(self._behind_position, default=0)}
        again = known & new if plan.source != "full" else ()
        assert not again, f"versions {again} came again"
        if not refused and view["state"] == "COMPLETED":
            await self.check_complete("open", "redriven")
            self._behind_position = self._wanted() & self._settled

    async def check_complete(self, *excused):
        """Check for missing versions, other than dead letters in the `excused` states."""
        missing = self._wanted() - self._settled
        for letter in (await self._node.read("deadletters"))["items"]:
            if letter["state"] not in excused:
                continue
            shown = await self._node.read("deadletter", letter["id"])
            missing -= {one["value"].get("version") for one in shown["documents"]}
        assert not missing, f"versions {missing} are lost"

    def _wanted(self):
        rows = self._source.current()
        return {version for id_, _, version in rows if id_ != 3 or self._plan.shaping != "filter"}
