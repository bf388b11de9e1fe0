"""Scenario verbs that print explanations and failover reports."""

from typing import Any

from molecule.cluster.views import core_views
from molecule.scheduler.explanations import execution_explanation, wait_causes
from tests.scenarios.process_verbs import ProcessVerbs
from tests.scenarios.script import Command


class ExplanationVerbs(ProcessVerbs):
    """A part of `Runner`."""

    def do_why(self, command: Command) -> None:
        """why e1 here moved: only these questions; each answer with its place in the log.

        `leader=none`: asked of a voter that knows of none.
        """
        name, *wanted = command.words
        result = self._explained(name, leader=command.options.get("leader", self.world.leader))
        for answer in result["answers"]:
            if not wanted or answer["question"] in wanted:
                source = "log" if answer["decided"] else "now"
                place = f"{answer['question']} {source} {answer['index']}"
                self.world.output.append(f"{place}: {answer['text']}")
        if result["incomplete"]:
            self.world.output.append(result["incomplete"])

    def do_postmortem(self, command: Command) -> None:
        """postmortem n2: the newest loss of the node, without instants."""
        result = next(
            view
            for view in core_views.list_failover_reports(self.world.state)
            if view["node"] == command.words[0]
        )
        executions = [f"{one['execution']}->{one['became']}" for one in result.pop("executions")]
        shown = {name: value for name, value in result.items() if not name.endswith("at_ms")}
        facts = [f"{name}={value}" for name, value in shown.items() if value not in ("", 0, False)]
        self.world.output.append(" ".join([*facts, *executions]))

    def _explained(self, name: str, *, leader: str) -> dict[str, Any]:
        state = self.world.state
        lines = self._lines(name)
        blockers: dict[str, wait_causes.DecisionRef] = {}
        for holder in wait_causes.key_holders(state, name):
            first = self._lines(holder)[0]
            blockers[holder] = (first["index"], first["at_ms"])
        leads = "" if leader == "none" else leader
        return execution_explanation.explain(
            self.world.view(name), lines, state, blockers=blockers, leader=leads
        )

    def _lines(self, name: str) -> list[dict[str, Any]]:
        return [
            {
                "index": row.index,
                "at_ms": row.at_ms,
                "kind": row.kind,
                "node": row.node,
                "token": row.token,
                "attempt": row.attempt,
                "facts": dict(row.facts),
            }
            for row in self.world.timeline
            if row.execution == name
        ]
