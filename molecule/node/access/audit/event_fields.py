"""Describe a request as an audit event.

Invariant: only listed arguments are copied, so that no secret or payload reaches the log.
"""

from collections.abc import Mapping, Sequence
from typing import Any, Final

import orjson

from molecule.access.policy import Actor, ActorKind
from molecule.model.naming import effect_keys
from molecule.model.operations import design, environments, promotions
from molecule.model.operations.access import roles
from molecule.model.operations.declaration.base import ActionOperation, Audited
from molecule.model.operations.deployments import APPLY, PROMOTE, ROLL_BACK
from molecule.model.operations.erasure import ERASE
from molecule.model.operations.executions import RESOLVE_EXECUTION, RESUME_EXECUTION, RETRY_EDITED
from molecule.model.operations.hybrid.site_table import ADD_SITE_TO_TABLE, EDIT_SITE_TABLE
from molecule.model.operations.hybrid.sites import WITHDRAW_ORDER
from molecule.model.operations.replays import REPLAY, REPLAY_TEST_CASE
from molecule.model.operations.tables_queues_triggers import DELETE_ROW, GET_ROW, PUT_ROW
from molecule.node.access.api_call import ApiCall
from molecule.node.access.audit import submissions
from molecule.wire.v1 import commands_pb2 as c

_NAME_LENGTH_MAX: Final = 256
_TEXT_LENGTH_MAX: Final = 2048
_ARGUMENTS: Final = (
    *("version", "from_environment", "prune", "settings_only", "choice", "all"),
    *("assume", "action", "lever", "mode", "level", "for_ms", "classes", "older_than_ms"),
    *("node", "dead", "role", "subject", "process", "permissions", "lifetime_ms", "disabled"),
    *("keep_overrides", "key_name", "kept_ms", "documents_kept_ms"),
    *("members_added", "members_removed", "table", "tables", "columns"),
    *("on_conflict", "choices", "overwrite", "remove_needed", "accept_replay", "complete"),
)
_POLICY_PERMISSIONS: Final = (
    "backup.configure",
    "environment.",
    "grant.",
    "role.",
    "site.attach",
    "site.rotate_ca",
    "site.upgrade",
    "site.label",
    "site.set_policy",
)
"""The operations with these permissions take only policy, so all their arguments are copied."""
_PROMOTION_DECISIONS: Final = (
    promotions.APPROVE_PROMOTION,
    promotions.REJECT_PROMOTION,
    promotions.WITHDRAW_PROMOTION,
)
ROW_OPERATIONS: Final = (GET_ROW, PUT_ROW, DELETE_ROW)
_LIVE_OPERATIONS: Final = (
    design.RUN_STEP,
    design.SEND_STEP,
    design.READ_TRIGGER,
    design.PLAN_SYNC_DRAFT,
    design.READ_SYNC_SIDE,
)
_SWITCH_OPERATIONS: Final = (environments.CREATE_ENVIRONMENT, environments.SET_SWITCHES)


def is_change(call: ApiCall) -> bool:
    """Return whether a call may change anything. An action does, unless it declares otherwise."""
    operation = call.operation
    if not isinstance(operation, ActionOperation):
        return False
    if operation in (REPLAY, REPLAY_TEST_CASE) and call.arguments.get("reads"):
        return True  # Like a draft's step, it uses real connections.
    is_plan = operation.audited is Audited.UNLESS_PLAN and call.arguments.get("plan")
    return not is_plan and operation.audited is not Audited.AS_READ


def describe(call: ApiCall, actor: Actor, environment: str) -> c.AuditEvent:
    """Return who requested what, from where and why."""
    operation, credentials = call.operation, call.credentials
    # The key of a table row is data.
    target = "/".join(call.name.split("/")[:2]) if operation in ROW_OPERATIONS else call.name
    if operation in (roles.CREATE_GRANT, roles.DELETE_GRANT):
        target = _text(call.arguments.get("subject", ""))
    details = {"owner": actor.owner.subject} if actor.owner else {}
    if credentials.site:
        details["site"] = credentials.site[:_NAME_LENGTH_MAX]
    if operation is WITHDRAW_ORDER:  # Like the order, which has its subject as the target.
        target, details["site"] = (
            _text(call.arguments.get("name", "")),
            call.name[:_NAME_LENGTH_MAX],
        )
    if credentials.tool:
        details["tool"] = credentials.tool[:_NAME_LENGTH_MAX]
    if operation in _LIVE_OPERATIONS and (step := call.arguments.get("options", {}).get("step")):
        details["step"] = _text(step)
    if operation in _SWITCH_OPERATIONS:
        switches = ("kind", "record_documents", "draft_writes", "require_replay", "strict")
        details |= {
            name: _text(call.arguments[name]) for name in switches if name in call.arguments
        }
    if is_change(call):
        is_policy = operation.permission.startswith(_POLICY_PERMISSIONS)
        # In an environment's policy, `false` and 0 lift a restriction.
        keeps_false = operation.permission.startswith(("environment.", "site.set_policy"))
        unset = (None, "") if keeps_false else (None, "", False)
        details |= {
            name: _text(value)
            for name in (call.arguments if is_policy else _ARGUMENTS)
            if (value := call.arguments.get(name)) not in unset
        }
    if operation.permission.startswith("sync."):
        # A record's ID is data. The action's execution has it, and can be erased.
        names = ("record", "kinds", "overwrites", "answer", "state", "max", "since_ms", "until_ms")
        details |= {name: _text(value) for name in names if (value := call.arguments.get(name))}
        if selected := call.arguments.get("selected"):
            details["selected"] = str(len(selected))
        if run := call.arguments.get("execution"):  # The result has the action's own execution.
            details["run"] = _text(run)
    if operation is RESOLVE_EXECUTION and (answers := call.arguments.get("answers")):
        details["answers"] = _text(list(map(_without_custom_key, answers)))
    return c.AuditEvent(
        actor="anonymous" if actor.kind is ActorKind.ANONYMOUS else actor.subject,
        action=submissions.TOOL_CALL.name if credentials.tool else operation.audit_name,
        operation=operation.name[:_NAME_LENGTH_MAX],
        target=target[:_NAME_LENGTH_MAX],
        environment=environment[:_NAME_LENGTH_MAX],
        reason=_text(call.arguments.get("reason") or credentials.reason),
        address=credentials.address,
        request=credentials.request[:_NAME_LENGTH_MAX],
        details=details,
        count=1,
    )


def result_details(call: ApiCall, view: Mapping[str, Any]) -> dict[str, str]:
    """Return the versions that a deployment left active, an author, a session or an execution."""
    if call.operation is submissions.TOOL_CALL:
        return {name: _text(value) for name, value in view.items() if value}
    if call.operation in _LIVE_OPERATIONS and view:  # A hub audits no part of a site's response.
        result = (view["error"] or {}).get("code") or view.get("state", "DONE").lower()
        return {"destinations": _text(" ".join(view["destinations"])), "result": _text(result)}
    if call.operation in (RESUME_EXECUTION, RETRY_EDITED) and view.get("execution"):
        return {"execution": view["execution"], "accepted": _text("; ".join(view["warnings"]))}
    if call.operation.permission.startswith("sync.") and "execution" in view:
        return {"execution": view["execution"]}
    if call.operation is ERASE and view.get("erasure"):
        return {name: _text(view[name]) for name in ("erasure", "complete", "summary")}
    if call.operation is WITHDRAW_ORDER:
        return {"order": f"{view['action']} {view['kind']}"}
    if call.operation is APPLY:
        return {"processes": _versions(view)}
    if call.operation in (EDIT_SITE_TABLE, ADD_SITE_TO_TABLE) and view.get("applied"):
        return _changed_cells(view["changes"])
    if call.operation in _PROMOTION_DECISIONS:
        return {"promotion": call.name, "author": view["author"], "processes": _versions(view)}
    if call.operation in (PROMOTE, ROLL_BACK) and view.get("version"):
        return {"version": _text(view["version"])}
    if "session" in view and "provider" in view:
        return {
            name: view[name] for name in ("session", "provider", "second_factor") if name in view
        }
    return {}


def _changed_cells(changes: Sequence[Mapping[str, Any]]) -> dict[str, str]:
    """Name the changed columns and sites, and never a value."""
    return {
        "changes": str(len(changes)),
        "columns": _text(" ".join(sorted({change["column"] for change in changes}))),
        "sites": _text(" ".join(sorted({change["site"] for change in changes}))),
    }


def _without_custom_key(answer: Mapping[str, str]) -> Mapping[str, str]:
    """Hide an effect key that was computed from a document."""
    is_generated = effect_keys.is_generated(answer.get("effect", ""))
    return answer if is_generated else {**answer, "effect": "_custom"}


def _versions(view: Mapping[str, Any]) -> str:
    versions = (f"{each['process']}@{each['version'][:12]}" for each in view["processes"])
    return _text(" ".join(versions))


def _text(value: object) -> str:
    text = value if isinstance(value, str) else orjson.dumps(value, default=str).decode()
    return text[:_TEXT_LENGTH_MAX]
