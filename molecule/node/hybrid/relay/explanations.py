"""Filter the answers of `why`, whose text can quote keys, error messages and operators' reasons."""

import shlex
from collections.abc import Mapping
from typing import Any, Final

from molecule.model.runtime import reason_codes
from molecule.node.hybrid.relay import execution_shapes
from molecule.node.hybrid.relay.field_rules import Disclosure, name, record
from molecule.scheduler.explanations import operator_advice

_ENVELOPE: Final = record("execution state incomplete", "index")
_ANSWER: Final = record("question", "index at_ms decided", facts=execution_shapes.facts)
_METADATA_QUESTIONS: Final = frozenset(
    {"no_leader", "accepted", "here", "repeated", "refused", "slow"}
)
_METADATA_WAITS: Final = frozenset(
    {
        *("others_first", "no_node", "software", "draining", "quota", "restored", "gate"),
        *("breaker", "let_go", "dispatched", "wait", "timer", "retry", "signal", "approval"),
        *("rate", "at_once"),
    }
)
"""The questions, and the reasons for waiting, whose text consists only of metadata."""
_EXPLANATIONS: Final = {"maintenance": "the cluster is in maintenance mode"}
_CLAUSES: Final = {
    "step": "in step {}",
    "node": "on {}",
    "connection": "connection {}",
    "concurrency_key": "key {}",
    "execution": "held by {}",
    "actor": "by {}",
    "failures": "failures: {}",
    "error_code": "{}",
    "error": "{}",
    "evidence": "{}",
}


def explanation(view: Mapping[str, Any], disclosure: Disclosure) -> dict[str, Any]:
    """Return the explanation of an execution that the hub may see."""
    shared: dict[str, Any] = _ENVELOPE(view, disclosure)
    shared["answers"] = [_answer(answer, shared, disclosure) for answer in view["answers"]]
    return shared


def _answer(
    original: Mapping[str, Any], execution: Mapping[str, Any], disclosure: Disclosure
) -> dict[str, Any]:
    answer: dict[str, Any] = _ANSWER(original, disclosure)
    question, facts = answer["question"], answer["facts"]
    is_metadata = question in _METADATA_QUESTIONS or (
        question in ("pending", "waiting") and facts.get("reason") in _METADATA_WAITS
    )
    if is_metadata:
        answer["text"] = name(original["text"], disclosure)
    else:
        state = execution["state"] if question in ("parked", "ended") else question
        answer["text"] = f"{state.lower().replace('_', ' ')}{_describe(facts)}"
    if "commands" in original["facts"]:
        answer["text"] += "; check the target, then resolve the effect"
        commands = operator_advice.resolve_commands(execution["execution"], facts)
        option = f" --site {shlex.quote(disclosure.site)}"
        facts["commands"] = {case: command + option for case, command in commands.items()}
    return answer


def _describe(facts: Mapping[str, Any]) -> str:
    """Describe facts that have already been filtered."""
    reason = "" if facts.get("reason") == facts.get("error_code") else facts.get("reason", "")
    clauses = [_EXPLANATIONS.get(reason) or reason_codes.explain(reason)] if reason else []
    clauses += [clause.format(facts[fact]) for fact, clause in _CLAUSES.items() if facts.get(fact)]
    return f": {', '.join(clauses)}" if clauses else ""
