"""Decide which path parameters of a listener may contain a slash.

A process that puts a parameter into a file path or a URL relies on it being a single name. Such a
process gets a slash only if it asks for one.
"""

from dataclasses import replace

from molecule.component.http.listener_protocols import ListenerSettings
from molecule.definition.analysis import step_roles
from molecule.definition.process.model import ProcessDefinition, StepNode
from molecule.model.naming import http_path


def listener_of(definition: ProcessDefinition) -> ListenerSettings | None:
    """Return the process's listener, with its `slash_parameters`."""
    listener, config = definition.trigger.listening, definition.trigger.config
    if listener is None or not definition.trigger.capabilities.serves_api:
        return listener
    mode, names = config.text("slashes"), http_path.parameter_names(listener.path)
    if mode == "auto" and not any(map(_may_build_path, definition.all_steps())):
        names = [name for name in names if name in (config.anything("parameters") or {})]
    elif mode != "allow":
        return listener
    return replace(listener, slash_parameters=tuple(names))


def _may_build_path(step: StepNode) -> bool:
    names = step.capabilities.path_settings
    if names is None or not step.follows_conventions:
        return step.kind == "operation" or step_roles.delivers(step)
    return any(one and not one.fixed for one in map(step.config.optional_template, names))
