"""The rules for custom roles, delegation and approvers."""

import pytest

from molecule.access.grants import Grant, Right, Role
from molecule.access.policy import ADMIN, Actor, ActorKind
from molecule.component.approval_pause import Question
from molecule.model.errors import Forbidden, InvalidInput
from molecule.node.access.approvers import check_approver
from molecule.node.access.roles import validation
from molecule.node.access.roles.permission_catalog import known_permissions

LEAD = Actor(ActorKind.USER, "lead", rights=(Right(("execution.*",), "team-*"),))
ANNA = Actor(ActorKind.USER, "anna", groups=("finance",))
ANNAS_TOKEN = Actor(ActorKind.TOKEN, "ci", owner=ANNA)


def delegate(permission, environment):
    scope = validation.scope_of(Grant("user:x", "r", environment))
    validation.require_holding(LEAD, Role("r", (permission,)), scope)


@pytest.mark.parametrize(
    ("permission", "environment"),
    [("*", "team-a"), ("payload.read", "team-a"), ("execution.read", "*"), ("execution.*", "t*")],
)
def test_a_caller_cannot_delegate_more_than_it_holds(permission, environment):
    delegate("execution.re*", "team-a*")
    with pytest.raises(Forbidden, match="cannot define, grant or revoke the role r"):
        delegate(permission, environment)


def test_an_unknown_permission_gets_a_suggestion():
    with pytest.raises(InvalidInput, match=r"did you mean execution\.cancel"):
        validation.check_role(Role("r", ("execution.cancle",)), known_permissions())


@pytest.mark.parametrize("actor", [ANNA, ANNAS_TOKEN])
def test_approvers_are_matched_by_user_group_and_submitter(actor):
    question = Question(approvers=("group:finance",), excluded=("submitter",))
    check_approver(actor, question, ["user:ben"])
    with pytest.raises(Forbidden, match="`not_from` lists submitter"):
        check_approver(actor, question, ["token:other", "user:anna"])
    with pytest.raises(Forbidden, match="`from` allows only user:ben"):
        check_approver(actor, Question(approvers=("user:ben",)), [])


def test_the_admin_token_may_decide_every_approval():
    question = Question(approvers=("user:ben",))
    with pytest.raises(Forbidden):
        check_approver(Actor(ActorKind.USER, "admin"), question, [])
    check_approver(ADMIN, question, [])
