"""Load the `once_per` keys that a target has, in place of those that a restore has lost."""

from molecule.cluster.rules.data import once_per_record
from molecule.cluster.rules.executions import lost_keys
from molecule.cluster.state.command_outcome import Applied
from molecule.engine.operations.record_keys import declared_digest
from molecule.model.errors import InvalidInput, NotFound, WrongState
from molecule.model.operations.administration.cluster import RECONCILE_KEYS, ReconcileKeysArguments
from molecule.model.records.record_keys import NOT_KEPT
from molecule.model.runtime.execution_states import ExecutionState
from molecule.model.runtime.versions.repair_profile import StepProfile
from molecule.node.actions.repair.sources import RepairSources
from molecule.node.operation_handlers import ActionCall, View, handles_action
from molecule.node.replication import protobuf_conversion, rejections
from molecule.node.replication.forwarder import Forwarder
from molecule.wire.v1 import commands_pb2 as c
from molecule.wire.v1.write_log_pb2 import ImportRecords


class KeyReconciliation:
    """Handles the lists of keys that operators load."""

    def __init__(self, sources: RepairSources, forwarder: Forwarder) -> None:
        self._sources, self._forwarder = sources, forwarder

    @handles_action(RECONCILE_KEYS)
    async def _handle_reconcile(self, call: ActionCall[ReconcileKeysArguments]) -> View:
        environment, _, name = call.name.partition("/")
        keys, is_complete = call.arguments["keys"], call.arguments.get("complete", False)
        steps, state = await self._steps(environment, name), self._sources.state()
        if not lost_keys.can_reconcile(state):
            raise WrongState("keys cannot be loaded before `molecule upgrade finalize`")
        lengths = {one.once_per_length for one in steps}
        if wrong := set(map(len, keys)) - lengths:
            raise InvalidInput(
                f"a key of {name} has {max(lengths)} field(s), but the list has one with "
                f"{min(wrong)}: give only the fields of `once_per`, in its order"
            )
        if not state.keyed.has_room(len(keys)):
            raise WrongState("the cluster has no room for the keys: raise `limits.stored_keys_max`")
        stored = [once_per_record.stored_name(state, declared_digest(name, key)) for key in keys]
        # The keys hold nothing that an erasure removes.
        records = ImportRecords(environment=environment, erasures_index=state.index)
        records.reconciled = name if is_complete else ""
        expires_at_ms = state.time_ms + max(one.once_for_ms for one in steps)
        for one in stored:
            records.keys.add(name=one, result=NOT_KEPT, expires_at_ms=expires_at_ms)
        command = c.Command(version=1, import_records=records)
        rejections.require_applied(
            await self._forwarder.propose_with_retry([command], within_s=call.within_s)
        )
        return {
            "environment": environment,
            "name": name,
            "keys": len(keys),
            "resolved": await self._resolve(call, environment, set(stored)),
            "complete": is_complete,
        }

    async def _steps(self, environment: str, name: str) -> list[StepProfile]:
        """Return the deployed steps with this `once_per` name. Raises `NotFound` for none."""
        by_name: dict[str, list[StepProfile]] = {}
        for owner, deployment in list(self._sources.state().deployments.items()):
            if deployment.environment != environment or deployment.is_deleted:
                continue
            profile = await self._sources.former_profile(owner, deployment.version)
            for step in profile.steps.values() if profile else ():
                if step.has_once_per:
                    by_name.setdefault(step.once_key.partition(" ")[0], []).append(step)
        if name not in by_name:
            known = ", ".join(sorted(by_name)) or "none"
            raise NotFound(
                f"no step in {environment} has the `once_per` name {name}; known: {known}"
            )
        return by_name[name]

    async def _resolve(
        self, call: ActionCall[ReconcileKeysArguments], environment: str, stored: set[bytes]
    ) -> int:
        """Answer `done` for the effects in doubt whose keys are in the list, and count them."""
        state, count = self._sources.state(), 0
        for execution in [state.executions[one] for one in state.parked]:
            if (execution.environment, execution.state) != (environment, ExecutionState.IN_DOUBT):
                continue
            answers = c.ResolveEffects(
                execution=execution.id,
                actor=protobuf_conversion.actor_to_wire(call.actor),
                reason="the target has the record's key",
            )
            for intent in execution.intents.values():
                if intent.is_in_doubt and intent.record in stored:
                    answers.answers.add(effect_key=intent.effect_key, answer="done")
            if answers.answers:
                command = c.Command(version=1, resolve_effects=answers)
                result = await self._forwarder.propose_with_retry([command], within_s=call.within_s)
                # An operator may have answered in the meantime.
                count += len(answers.answers) * isinstance(result.outcomes[0], Applied)
        return count
