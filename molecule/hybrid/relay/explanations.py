"""Filter the answers of `why`, whose text can quote keys, error messages and operators' reasons."""

from collections.abc import Mapping
from typing import Any, Final

from molecule.model.runtime import scheduling_reasons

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


def shared_text(answer: Mapping[str, Any], original: str, state: str) -> str:
    """Return the text of an answer whose facts have been filtered."""
    question, facts = answer["question"], answer["facts"]
    if question in _METADATA_QUESTIONS or (
        question in ("pending", "waiting") and facts.get("reason") in _METADATA_WAITS
    ):
        return original
    subject = state if question in ("parked", "ended") else question
    return f"{subject.lower().replace('_', ' ')}{_describe(facts)}"


def _describe(facts: Mapping[str, Any]) -> str:
    """Describe facts that have already been filtered."""
    reason = "" if facts.get("reason") == facts.get("error_code") else facts.get("reason", "")
    clauses = [_EXPLANATIONS.get(reason) or scheduling_reasons.explain(reason)] if reason else []
    clauses += [clause.format(facts[fact]) for fact, clause in _CLAUSES.items() if facts.get(fact)]
    return f": {', '.join(clauses)}" if clauses else ""
