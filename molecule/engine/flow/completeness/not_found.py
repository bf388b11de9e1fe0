"""Answer 404 if a read finds nothing, although no document then reaches the step that does so.

Invariant: no other skipped step runs, because the conditions around them expect a document.
"""

from molecule.component.contract import StepContext
from molecule.component.http.http_response import Answer
from molecule.definition.analysis import step_roles
from molecule.definition.process.model import OutputMode, ProcessDefinition, StepNode
from molecule.engine.flow import step_contexts
from molecule.engine.state.frames import Sequence
from molecule.engine.state.run_state import Run
from molecule.model.document import Document
from molecule.model.errors import StepError
from molecule.model.naming.ids import DocumentId


def answer(run: Run, sequence: Sequence) -> None:
    """Send the response of the first such step among those that an empty list skips."""
    trigger, steps, index = run.process.definition.trigger, sequence.steps, sequence.index
    respond = next(filter(_is_not_found, step_roles.nested(steps[index:])), None)
    if respond is None or not any(map(_is_read, step_roles.nested(steps[:index][-1:]))):
        return
    result = trigger.config.optional_text("result") if "result" in trigger.config else None
    has_content = respond.config.has("body") or respond.config.has("headers")
    if result == "list" or (result == "one" and not has_content):
        return  # The listener has its own response for an empty result.
    run.answer(_own_answer(run, sequence, respond) or Answer(404, (), b""))


def may_answer(definition: ProcessDefinition) -> bool:
    """Return whether the process has such a step."""
    return any(map(_is_not_found, definition.all_steps()))


def _own_answer(run: Run, sequence: Sequence, respond: StepNode) -> Answer | None:
    """Return the step's response for an empty document, unless it cannot be sent."""
    properties = run.inputs[0].properties if run.inputs else {}
    document = Document(DocumentId(f"{sequence.first}.0"), {}, properties=properties)
    context = StepContext(
        respond.path, step_contexts.names(run, sequence, document), run.process.tables
    )
    try:
        respond.component.process(document, context)
    except StepError:
        return None
    (own,) = context.answers
    return None if run.unanswered is not None and run.unanswered.respond(own)[1] else own


def _is_not_found(step: StepNode) -> bool:
    return step.capabilities.responds and step.component.fixed_status == 404


def _is_read(step: StepNode) -> bool:
    return step.kind == "operation" and step.output.mode is OutputMode.REPLACE
