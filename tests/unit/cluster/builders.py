"""A state machine with nodes and a process, and builders for the commands that tests apply."""

from typing import Any

from molecule.cluster.apply import StateMachine
from molecule.cluster.state.cluster_state import RULES_VERSION, ClusterState
from molecule.cluster.state.command_outcome import Applied, Outcome, Rejected
from molecule.cluster.state.entry_changes import EntryResult
from molecule.cluster.state.execution import Execution
from molecule.model.naming.ids import ExecutionId
from molecule.wire.v1 import commands_pb2 as wire

NOW_MS = 1_700_000_000_000
ENVIRONMENT = "test"


class Replica:
    """One state machine; each call commits one entry."""

    def __init__(
        self, *, nodes: int = 2, slots: int = 4, rules: int = RULES_VERSION, **bounds: int
    ) -> None:
        self.machine = self.create_machine()
        self.at_ms = NOW_MS
        self.stored: dict[str, bytes] = {}
        """The contents of a document store, by digest."""
        numbers = {"lease_ms": 2_500, "lease_margin_ms": 250, **bounds}
        claim = wire.ClaimLeadership(node="n1", bounds=wire.Bounds(**numbers), rules_version=rules)
        self.say(claim_leadership=claim)
        for number in range(1, nodes + 1):
            self.register(f"n{number}", slots=slots)
        self.say(put_environment=wire.PutEnvironment(environment=ENVIRONMENT, digest="1"))
        self.deploy("orders")

    def create_machine(self) -> StateMachine:
        """Return an empty state machine; a subclass may return an instrumented one."""
        return StateMachine()

    @property
    def state(self) -> ClusterState:
        return self.machine.state

    def commit(self, *commands: wire.Command) -> EntryResult:
        entry = wire.Entry(at_ms=self.at_ms, commands=commands)
        return self.machine.apply_entry(self.machine.index + 1, 1, entry.SerializeToString())

    def result(self, **kind: Any) -> EntryResult:
        return self.commit(wire.Command(version=1, **kind))

    def say(self, **kind: Any) -> Outcome:
        return self.result(**kind).outcomes[0]

    def register(self, name: str, *, life: str = "1", **fields: Any) -> Outcome:
        return self.say(register_node=wire.RegisterNode(node=name, life=life, **fields))

    def deploy(self, process: str, *, trigger_on: bool = False, **options: Any) -> None:
        self.say(
            put_version=wire.PutVersion(
                process=process,
                version="v1",
                options=wire.VersionOptions(**options),
                package=wire.Payload(inline=b"package"),
            )
        )
        self.say(
            activate_version=wire.ActivateVersion(
                environment=ENVIRONMENT, process=process, version="v1", trigger_on=trigger_on
            )
        )

    def submission(self, name: str, **fields: Any) -> wire.SubmitExecution:
        defaults: dict[str, Any] = {
            "execution": name,
            "idempotency_key": f"key of {name}",
            "body_digest": "body",
            "environment": ENVIRONMENT,
            "process": "orders",
            "input": wire.Payload(inline=b"[]"),
        }
        return wire.SubmitExecution(**{**defaults, **fields})

    def submit(self, name: str, **fields: Any) -> Outcome:
        return self.say(submit_execution=self.submission(name, **fields))

    def start(self, name: str, node: str = "n1", **fields: Any) -> int:
        """Submit and assign an execution, and return its fencing token."""
        self.submit(name, **fields)
        outcome = self.assign(name, node)
        assert isinstance(outcome, Applied), outcome
        return outcome.value

    def assign(self, name: str, node: str = "n1") -> Outcome:
        return self.say(
            assign_execution=wire.AssignExecution(
                epoch=self.state.epoch,
                execution=name,
                node=node,
                incarnation=self.state.nodes[node].incarnation,  # type: ignore[index]  # a NodeId
            )
        )

    def end(self, name: str, token: int, state: str = "COMPLETED", **fields: Any) -> EntryResult:
        return self.result(
            end_attempt=wire.EndAttempt(execution=name, token=token, state=state, **fields)
        )

    def intend(self, name: str, token: int, *keys: str, **fields: Any) -> Outcome:
        defaults = {"step": "tell", "effect": "once", "timeout_ms": 5_000}
        intents = [wire.Intent(effect_key=key, **{**defaults, **fields}) for key in keys]
        return self.say(
            record_intents=wire.RecordIntents(execution=name, token=token, intents=intents)
        )

    def change(self, name: str, token: int, effect: str, **change: Any) -> Outcome:
        """Write or read a row of the table `stock` as the execution's owner."""
        fields = {"table": "stock", "key": "a", "action": "put", "value": "1", **change}
        sequence = fields.pop("sequence", self._sequence(name))
        return self.say(
            use_table=wire.UseTable(
                execution=name,
                token=token,
                sequence=sequence,
                effect_key=effect,
                change=wire.TableChange(**fields),
            )
        )

    def claim(self, name: str, token: int, effect: str, key: str = "k", **fields: Any) -> Outcome:
        defaults = {"scope": "s", "window_ms": 60_000, "sequence": self._sequence(name)}
        return self.say(
            claim_key=wire.ClaimKey(
                execution=name, token=token, effect_key=effect, key=key, **{**defaults, **fields}
            )
        )

    def put(self, name: str, token: int, effect: str, value: str, **fields: Any) -> Outcome:
        """Put an item into the queue `parcels`."""
        defaults = {"queue": "parcels", "sequence": self._sequence(name)}
        return self.say(
            put_item=wire.PutItem(
                execution=name,
                token=token,
                effect_key=effect,
                value=value,
                **{**defaults, **fields},
            )
        )

    def take(self, name: str, token: int, effect: str, count: int = 1, **fields: Any) -> Outcome:
        """Take the next items from the queue `parcels`."""
        defaults = {"queue": "parcels", "sequence": self._sequence(name), "tries": 2}
        return self.say(
            take_items=wire.TakeItems(
                execution=name,
                token=token,
                effect_key=effect,
                count=count,
                **{**defaults, **fields},
            )
        )

    def collect(self, name: str, token: int, effect: str, value: str, **fields: Any) -> Outcome:
        """Add a document to the list `k` of the step `gather`."""
        defaults = {
            "step": "gather",
            "key": "k",
            "sequence": self._sequence(name),
            "timeout_ms": 60_000,
        }
        return self.say(
            collect_document=wire.CollectDocument(
                execution=name,
                token=token,
                effect_key=effect,
                document=value,
                **{**defaults, **fields},
            )
        )

    def compare(self, name: str, token: int, effect: str, digest: str, **fields: Any) -> Outcome:
        """Compare a set with the baseline of the step `find`."""
        defaults = {"step": "find", "sequence": self._sequence(name)}
        brought = wire.DocumentRef(digest=digest, size_bytes=7)
        return self.say(
            compare_set=wire.CompareSet(
                execution=name,
                token=token,
                effect_key=effect,
                set=brought,
                **{**defaults, **fields},
            )
        )

    def confirm(self, name: str, token: int, *effects: str) -> Outcome:
        confirmations = [wire.Confirmation(effect_key=effect, how="sent") for effect in effects]
        return self.say(
            confirm_effects=wire.ConfirmEffects(
                execution=name, token=token, confirmations=confirmations
            )
        )

    def _sequence(self, name: str) -> int:
        known = self.state.executions.get(ExecutionId(name))
        return known.sequence if known is not None else 0

    def checkpoint(self, name: str, token: int, sequence: int, **fields: Any) -> EntryResult:
        return self.result(
            record_checkpoint=wire.RecordCheckpoint(
                execution=name, token=token, sequence=sequence, **fields
            )
        )

    def execution(self, name: str) -> Execution:
        return self.state.executions[ExecutionId(name)]


def stored(digest: str, size_bytes: int = 100, *refers_to: str) -> wire.Payload:
    """A payload in the document store."""
    return wire.Payload(
        stored=wire.DocumentRef(digest=digest, size_bytes=size_bytes),
        refers_to=[wire.DocumentRef(digest=other, size_bytes=1) for other in refers_to],
    )


def reason(outcome: Outcome) -> str:
    """Return the rejection reason, or an empty string if the command was applied."""
    return outcome.reason if isinstance(outcome, Rejected) else ""
