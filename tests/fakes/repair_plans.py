"""Ask the repair planner about a process definition, without a node."""

from dataclasses import dataclass
from types import SimpleNamespace

from molecule.engine.control.repair_profiles import profile_of
from molecule.model.encoding.dead_letter_origin import encode_origin
from molecule.model.errors import InvalidInput
from molecule.node.actions.repair.planning import refusal
from molecule.node.actions.repair.sources import letter_of
from molecule.repair import continuations, planner
from molecule.repair.facts import Case, RepairRequest, Way


@dataclass(frozen=True)
class RedriveRequest:
    begins_at: str
    stood_at: str
    failed_at: str
    error_class: str
    error_code: str
    may_repeat: bool
    ended_as: str = ""
    """The state of the execution. Empty if the operator has named the start step."""


def require_way(definition, request, **facts):
    """Raise what a command would, unless the planner takes the requested way."""
    profile = profile_of(definition)
    case = Case(execution="e1", origin="e1", profile=profile, former_profile=profile, **facts)
    if case.letter and (problem := continuations.start_problem(profile, case.letter, request)):
        raise InvalidInput(problem)
    if (plan := planner.plan(case, request)).way not in request.ways:
        raise refusal("refused", plan)


def check_redrive(definition, asked):
    row = SimpleNamespace(step=encode_origin(asked.stood_at, asked.failed_at), **vars(asked))
    start = None if asked.ended_as else asked.begins_at
    request = RepairRequest(
        ways=(Way.REDRIVE,), may_repeat=asked.may_repeat, start=start, is_corrected=True
    )
    require_way(
        definition, request, state=asked.ended_as, letter=letter_of(row), has_completed=True
    )
