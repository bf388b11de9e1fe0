"""A failed execution and the one that resumes it do together what one without a failure does."""

from dataclasses import replace

import pytest

from molecule.component.registry import discover
from molecule.config import Limits
from molecule.definition import package
from molecule.engine.protocol.instructions import Finish, ResumePoint
from molecule.engine.recovery import version_checks
from molecule.engine.state.run_state import ExecutionFacts
from molecule.model.effect import ErrorClass
from molecule.model.errors import Conflict
from molecule.model.runtime.execution_states import ExecutionState
from molecule.model.runtime.failures import failed_steps
from molecule.repair.facts import RepairRequest, SavedPosition, Way
from molecule.repair.past_effects import PastEffects
from molecule.worker.node_client import step_samples
from molecule.worker.security.redaction import Redactor
from tests.fakes.executions import Crash, Execution, a_process, at_points, documents, never
from tests.fakes.repair_plans import require_way
from tests.fakes.target import Target

INNER = """[
    {id: first, type: target.tell, output: {into: reply}},
    {id: bad, type: target.tell, body: reply, on_error: fail},
    {id: behind, type: target.put}]"""
OTHER = "[{id: a, type: target.tell, output: {into: a}}, {id: b, type: target.put}]"
SHAPES = {
    "top": INNER,
    "foreach": f"[{{id: each, type: foreach, steps: {INNER}}}]",
    "concurrent": f"[{{id: each, type: foreach, concurrency: 3, steps: {INNER}}}]",
    "try": f"""[{{id: safe, type: try, body: {INNER},
        catch: [{{errors: [limit], steps: {OTHER}}}]}}]""",
    "route": f"""[{{id: way, type: route, paths: {{
        low: {{if: n < 3, steps: {INNER}}}, high: {{if: n >= 3, steps: {OTHER}}}}}}}]""",
    "parallel": f"[{{id: both, type: parallel, paths: {{x: {INNER}, y: {OTHER}}}}}]",
}
REGISTRY = discover(extensions=False)
INPUT = documents(*({"n": n} for n in range(4)))


class Refusing(Target):
    """Refuses the request of the step `bad` for the second document, until it is repaired."""

    is_repaired = False

    def take(self, request, call) -> None:  # type: ignore[no-untyped-def]
        if not self.is_repaired and call.effect_key.endswith("bad/1"):
            step = call.effect_key.split("/", 1)[1].rsplit("/", 1)[0]
            self.failures[step] = [(ErrorClass.PERMANENT, False)]
        super().take(request, call)


class Durable(Execution):
    def facts(self) -> ExecutionFacts:
        return replace(super().facts(), keeps_failures=True, keeps_resume_point=True)


def failed(steps: str, *, seed: int = 0) -> tuple[Durable, Finish, ResumePoint]:
    execution = Durable(a_process(f"steps: {steps}\n"), INPUT, target=Refusing(), seed=seed)
    finish = execution.run()
    assert finish.state is ExecutionState.FAILED
    assert finish.resume_point is not None
    return execution, finish, finish.resume_point


def resumed(former: Durable, point: ResumePoint, crash: Crash = never) -> Durable:
    assert point.checkpoint is not None, point.refusal
    assert isinstance(former.target, Refusing)
    former.target.is_repaired = True
    execution = Durable(former.process, INPUT, target=former.target, crash=crash)
    execution.name, execution.origin = "e2", "e1"
    kept = execution.kept
    kept.position, kept.sequence = point.checkpoint.position, 1
    kept.blobs = former.kept.blobs | {blob.digest: blob.content for blob in point.checkpoint.blobs}
    return execution


@pytest.mark.parametrize("shape", SHAPES)
def test_every_effect_happens_once_and_the_result_is_the_same(shape: str) -> None:
    clean = Execution(a_process(f"steps: {SHAPES[shape]}\n"), INPUT)
    expected = clean.run().documents
    for seed in range(12):
        former, _, point = failed(SHAPES[shape], seed=seed)
        finish = resumed(former, point).run()
        assert (finish.state, finish.documents) == (ExecutionState.COMPLETED, expected)
        assert sorted(former.target.received) == sorted(clean.target.received)


def test_a_crash_of_the_resumed_execution_repeats_no_once_effect() -> None:
    for number in range(20):
        former, _, point = failed(SHAPES["concurrent"])
        resumed(former, point, at_points([number])).run()
        once = [key for key in former.target.keys() if "behind" not in key]  # noqa: SIM118
        assert len(once) == len(set(once))


@pytest.mark.parametrize(
    ("steps", "reason"),
    [
        (f"[{{id: safe, type: try, body: {INNER}, finally: {OTHER}}}]", "handle the error"),
        (INNER.replace("output:", f"undo: {OTHER}, output:"), "compensated"),
        (INNER.replace("on_error: fail", "on_error: fail_document"), "dead letters"),
    ],
)
def test_an_unsafe_resume_is_refused_but_the_failure_is_kept(steps: str, reason: str) -> None:
    execution, finish, point = failed(steps)
    assert point.checkpoint is None
    assert reason in point.refusal
    assert finish.failure is not None
    assert execution.kept.failure_names == [failed_steps.sample_name(finish.failure.step)]


def test_the_failing_document_and_request_are_kept_without_secrets() -> None:
    redactor = Redactor.of_quotes([("s3cr3t-value", "key")])
    given = documents({}, {"token": "s3cr3t-value", "long": "x" * 1_000_000})
    process = a_process("steps: [{id: bad, type: target.tell, body: token}]\n")
    finish = Durable(process, (given[1],), target=Refusing()).run()
    (sample,) = step_samples.encode(finish.outputs, redactor, Limits())
    stored = failed_steps.decode(sample.content)
    assert (stored["document_id"], stored["target"]) == ("1", "target bad")
    assert "key" in stored["request"]
    assert stored["truncated"]
    assert b"s3cr3t" not in sample.content
    assert len(sample.content) < 40_000


def test_a_literal_authorization_header_is_masked() -> None:
    body = {"method": "POST", "headers": {"Authorization": "a", "Accept": "b"}, "content": b"{}"}
    assert failed_steps.readable_request("POST /", body)["body"] == {
        "method": "POST",
        "headers": {"Authorization": "[redacted]", "Accept": "b"},
        "content": "{}",
    }


def test_a_handled_error_stores_nothing() -> None:
    process = a_process(f"steps: {INNER.replace('on_error: fail', 'on_error: drop')}\n")
    execution = Durable(process, INPUT, target=Refusing())
    assert execution.run().resume_point is None
    assert not execution.kept.failure_names


def test_a_version_may_change_settings_and_later_steps_only() -> None:
    _, _, point = failed(INNER)

    def check(steps: str) -> None:
        definition = a_process(f"steps: {steps}\n").definition
        position = SavedPosition("", point.step, point.outline)
        request = RepairRequest(ways=(Way.RESUME,))
        require_way(definition, request, state="FAILED", version="v0", position=position)

    check(INNER.replace("body: reply", "body: n").replace("id: behind", "id: other"))
    with pytest.raises(Conflict, match="up to bad"):
        check(INNER.replace("[", "[{id: new, type: target.put},", 1))


def test_new_keys_need_consent_for_idempotent_steps_that_had_an_effect() -> None:
    steps = "[{id: a, type: target.put}, {id: b, type: target.put, effect_key: n}]"
    definition = a_process(f"steps: {steps}\n").definition
    request = RepairRequest(ways=(Way.RERUN,), has_new_keys=True)
    require_way(definition, request, state="FAILED")
    with pytest.raises(Conflict, match=r"new work: a; .* that key: b"):
        require_way(definition, request, state="FAILED", past=PastEffects(is_complete=False))


@pytest.mark.parametrize(
    ("step", "is_released"),
    [
        ("type: queue.get, queue: q", True),
        ("type: dedup, key: n", True),
        ("type: sql.query, connection: db, statement: SELECT n FROM t, cursor: n", True),
        ("type: sql.query, connection: db, statement: SELECT n FROM t", False),
    ],
)
def test_a_step_whose_result_the_failure_releases_is_known(step: str, *, is_released: bool) -> None:
    """Another execution gets the same items or rows, so a resume would process them twice."""
    text = f"molecule: 2\nprocess: p\ntrigger: {{type: manual}}\nsteps: [{{id: a, {step}}}]\n"
    files = {
        "processes/p.yaml": text.encode(),
        "connections/db.yaml": b"connection: db\nconnector: sql\n",
        "environments/dev.yaml": b"environment: dev\nconnections: {db: {url: 'sqlite:///db'}}\n",
    }
    built = package.build(files, "dev", REGISTRY)
    (version,) = built.versions
    process = package.open_package(version.package, built.environment_settings, REGISTRY)
    assert version_checks.is_released_on_failure(process.definition.steps[0]) is is_released


@pytest.mark.parametrize("headers", ["Accept: */*", ["a"], [{"name": "a", "value": "b"}], 7])
def test_a_document_that_resembles_an_http_request_is_kept_as_it_is(headers: object) -> None:
    body = {"method": "GET", "headers": headers}
    assert failed_steps.readable_request("insert", body)["body"] == body
