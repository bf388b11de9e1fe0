"""Run several executions of a load, with the real state machine keeping their progress."""

from molecule.cluster.apply import StateMachine
from molecule.cluster.snapshot import state_decoder, state_encoder
from molecule.cluster.state.cluster_state import RULES_VERSION, ClusterState
from molecule.cluster.state.command_outcome import Applied
from molecule.wire.v1 import commands_pb2 as c
from molecule.wire.v1 import worker_pb2 as w
from tests.fakes.loads import Load
from tests.fakes.node_side import NodeSide

_STATE_COMMANDS = ("compare_set", "claim_key", "claim_key_set", "record_read", "use_table")


class LoadHistory:
    """The cursors, baselines, claims, key tables and read records of one process."""

    def __init__(self):
        self.machine, self.store, self.at_ms, self._count = StateMachine(), {}, 1_700_000_000_000, 0
        self.apply(claim_leadership=c.ClaimLeadership(node="n", rules_version=RULES_VERSION))
        self.apply(register_node=c.RegisterNode(node="n", life="1", slots=99))
        self.apply(put_environment=c.PutEnvironment(environment="test", digest="1"))
        version = {"process": "load", "version": "v1"}
        self.apply(put_version=c.PutVersion(**version, package=c.Payload(inline=b"package")))
        self.apply(activate_version=c.ActivateVersion(environment="test", **version))

    def apply(self, **kind):
        entry = c.Entry(at_ms=self.at_ms, commands=[c.Command(version=1, **kind)])
        result = self.machine.apply_entry(self.machine.index + 1, 1, entry.SerializeToString())
        (outcome,) = result.outcomes
        assert isinstance(outcome, Applied) or next(iter(kind)) in _STATE_COMMANDS, outcome
        return outcome

    def load(self, *arguments, retry_of=None, **options):
        """Return a new execution, given the arguments of `Load` and the load that it retries."""
        self._count += 1
        name, state = f"e{self._count}", self.machine.state
        load = _NamedLoad(*arguments, **options)
        load.name, load.origin = name, (retry_of.origin or retry_of.name) if retry_of else ""
        submission = c.SubmitExecution(
            execution=name,
            idempotency_key=name,
            body_digest="body",
            environment="test",
            process="load",
            input=c.Payload(inline=b"[]"),
            origin=load.origin,
        )
        self.apply(submit_execution=submission)
        assignment = c.AssignExecution(
            epoch=state.epoch, execution=name, node="n", incarnation=state.nodes["n"].incarnation
        )
        load.node = _Node(self, self.apply(assign_execution=assignment).value)
        return load

    def check_snapshot(self):
        """Check that the key sets and baselines survive a snapshot."""
        state, restored = self.machine.state, ClusterState()
        for table, key, value in state_encoder.all_rows(state):
            if table in ("key_sets", "baselines"):
                state_decoder.READERS[table](restored, key, value)
        assert (restored.key_sets, restored.held_key_sets) == (state.key_sets, state.held_key_sets)
        assert restored.baselines == state.baselines


class _NamedLoad(Load):
    name = begins_at = ""
    counted_writes = None

    def order(self):
        order = super().order()
        order.execution, order.rules = self.name, RULES_VERSION
        order.begins_at = self.begins_at
        order.counted_writes.update(self.counted_writes or {})
        order.has_counted_writes = self.counted_writes is not None
        return order


class _Node(NodeSide):
    def __init__(self, history, token):
        super().__init__(store=history.store)
        self._history, self._machine_token = history, token

    def _apply(self, command):
        kind = command.WhichOneof("kind")
        body = getattr(command, kind)
        if body.token != self.token or self.ended is not None:
            return super()._apply(command)
        forwarded = type(body).FromString(body.SerializeToString())
        forwarded.token = self._machine_token
        if kind != "end_attempt" or body.state in ("COMPLETED", "FAILED"):
            outcome = self._history.apply(**{kind: forwarded})
        if kind not in _STATE_COMMANDS:
            return super()._apply(command)
        self._compared[body.effect_key], facts = "", outcome.facts
        self._compared.update(dict.fromkeys(getattr(body, "more_keys", ()), ""))
        if isinstance(outcome, Applied):
            return w.WordOutcome(applied=True, answer=facts["answer"], value=facts.get("value"))
        message = ", ".join(f"{name}={value}" for name, value in facts.items())
        return w.WordOutcome(code=outcome.reason, message=message, current=facts.get("current", 0))
