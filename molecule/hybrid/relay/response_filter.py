"""Filter a response for the hub, according to its model and to what the site shares."""

import hmac
import shlex
from collections.abc import Callable, Collection, Container, Mapping
from dataclasses import dataclass, field, replace
from typing import Any, Final

from molecule.hybrid.relay import explanations
from molecule.model.alerting.alert_catalog import ALERTS, render_text
from molecule.model.responses import sensitivity as s
from molecule.model.responses.administration.cluster import GroupShape
from molecule.model.responses.alerts import AlertShape, SharedLabels
from molecule.model.responses.filtering import ResponseFilter, Shape, View
from molecule.model.responses.next_steps import NextStep
from molecule.model.responses.sensitivity import Sensitivity
from molecule.model.responses.timelines import Facts, Why
from molecule.model.settings.hybrid_settings import Shared
from molecule.scheduler.explanations import next_steps, operator_advice

ALIAS_PREFIX: Final = "withheld-"
_ALIAS_DIGITS: Final = 16
_ALERT_LABELS: Final = frozenset(SharedLabels.__annotations__)


def placeholder(*kinds: Shared) -> str:
    """Return the string that replaces a withheld string."""
    return f"[withheld by the site: {', '.join(kinds)}]"


@dataclass(slots=True)
class Disclosure(ResponseFilter):
    """The site's policy while it filters one response, and what it has withheld so far."""

    site: str
    shared: Collection[Shared]
    alias_key: bytes
    """A secret of the site, so that the hub cannot test guesses against an alias."""
    declared_queues: Container[str] = ()
    declared_words: Container[str] = ()
    """The words of a replication's process file, in lower case."""
    withheld: set[Shared] = field(default_factory=set)
    shared_in: Callable[[str], frozenset[Shared]] | None = None
    """Returns what an environment shares, if environments differ in that."""
    spans_environments: bool = False
    """Whether a row gets its environment's opt-ins. Otherwise its environment can only narrow."""
    keeps_aliases: bool = False
    replications: Container[str] = ()
    """The processes that find their tables and columns at run time, and build keys from them."""
    concerns_replication: bool = False
    """Whether the object that is being filtered belongs, or may belong, to one of those."""

    def opt_ins(self, sensitivity: Sensitivity) -> tuple[Shared, ...]:
        """Return the opt-ins that a value needs in the object that is being filtered."""
        kinds = sensitivity.opt_ins
        names_tables = self.concerns_replication and "business_keys" in kinds
        return (*kinds, "structure") if names_tables and "structure" not in kinds else kinds

    def allows(self, *kinds: Shared) -> bool:
        """Return whether all of these kinds are shared, and note those that are not."""
        missing = [kind for kind in kinds if kind not in self.shared]
        self.withheld.update(missing)
        return not missing

    def alias(self, key: str) -> str:
        """Return a stable name for a key that reveals nothing about it."""
        digest = hmac.new(self.alias_key, key.encode(), "sha256").hexdigest()
        return f"{ALIAS_PREFIX}{digest[:_ALIAS_DIGITS]}"

    def text(self, sensitivity: Sensitivity, value: str) -> str:
        """Return a string, its alias or a placeholder."""
        is_declared = sensitivity is s.QUEUE_NAME and value in self.declared_queues
        is_declared |= sensitivity is s.SOURCE_NAME and value.lower() in self.declared_words
        if is_declared or sensitivity.is_metadata(value):
            return value
        kinds = self.opt_ins(sensitivity)
        is_key = sensitivity.is_aliased and "business_keys" in kinds
        if self.allows(*kinds) and not (is_key and self.keeps_aliases):
            return value
        return self.alias(value) if sensitivity.is_aliased else placeholder(*kinds)

    def disclose(self, sensitivity: Sensitivity, value: Any, shape: Shape) -> Any:
        """Return the form of a value that the hub may see."""
        if sensitivity is s.ALERT_LABELS:
            return {name: label for name, label in value.items() if name in _ALERT_LABELS}
        if sensitivity is s.SITE_ONLY:
            return "" if isinstance(value, str) else type(value)()
        if sensitivity is s.PAYLOAD:
            empty = None if object in shape.scalars else type(value)()
            return value if self.allows(*sensitivity.opt_ins) else empty
        if isinstance(value, str):
            return self.text(sensitivity, value)
        if isinstance(value, dict) and sensitivity.opt_ins:
            return {name: self.disclose(sensitivity, each, shape) for name, each in value.items()}
        return value if self.allows(*self.opt_ins(sensitivity)) else type(value)()

    def record(self, model: type, view: View) -> dict[str, Any]:
        """Return an object for the hub. Texts are rebuilt from the fields that are shared."""
        process, environment = view.get("process"), view.get("environment")
        is_named = isinstance(process, str) and bool(process)
        if is_named and (process in self.replications) != self.concerns_replication:
            other = replace(self, concerns_replication=not self.concerns_replication)
            return other.record(model, view)
        if self.shared_in is None or not environment or not isinstance(environment, str):
            return self._record(model, view)
        shared = self.shared_in(environment)
        row = replace(
            self,
            shared=shared if self.spans_environments else shared.intersection(self.shared),
            spans_environments=False,
            # These keys were not redacted for a caller without `payload.read`, to be aliased here.
            keeps_aliases=self.keeps_aliases or "business_keys" not in self.shared,
        )
        return row._record(model, view)  # noqa: SLF001

    def _record(self, model: type, view: View) -> dict[str, Any]:
        if model is AlertShape:
            return self._alert(view)
        if model is Why:
            return self._explanation(view)
        if model is NextStep:
            return self._next_step(view)
        replaced = {}
        if (code := view.get("error_code")) and view.get("reason") == code:
            replaced["reason"] = self.text(s.ERROR_CODE, str(code))
        if model is Facts and view.get("type") == "log" and "detail" in view:
            replaced["detail"] = self.text(s.LOG_TEXT, str(view["detail"]))
        if model is GroupShape and self.concerns_replication and "name" in view:
            # The name is the saved state of a table, with its columns, last key and last error.
            replaced["name"] = self.text(s.MIXED_TEXT, str(view["name"]))
        shared = ResponseFilter.record(self, model, {**view, **dict.fromkeys(replaced, "")})
        return shared | {name: text for name, text in replaced.items() if name in shared}

    def _next_step(self, view: View) -> dict[str, Any]:
        if not view.get("location_parts"):
            return ResponseFilter.record(self, NextStep, view)
        if not self.allows("error_messages"):
            bare = {name: each for name, each in view.items() if name != "location_parts"}
            shared = ResponseFilter.record(self, NextStep, {**bare, "location": ""})
            return shared | {"location": placeholder("error_messages")}
        shared = ResponseFilter.record(self, NextStep, {**view, "location": ""})
        return shared | {"location": next_steps.describe_location(shared["location_parts"])}

    def _alert(self, view: View) -> dict[str, Any]:
        shared = ResponseFilter.record(self, AlertShape, {**view, "text": "", "first": ""})
        if definition := ALERTS.get(shared["name"]):
            shared["text"] = render_text(definition.summary, shared["labels"])
            shared["first"] = render_text(definition.first_action, shared["labels"])
        else:  # The text of a test alert is an operator's reason.
            shared["text"] = self.text(s.NOTE, view["text"])
        return shared

    def _explanation(self, view: View) -> dict[str, Any]:
        answers: list[Mapping[str, Any]] = view["answers"]
        without_texts = {**view, "answers": [{**answer, "text": ""} for answer in answers]}
        shared = ResponseFilter.record(self, Why, without_texts)
        for original, answer in zip(answers, shared["answers"], strict=True):
            answer["text"] = explanations.shared_text(answer, original["text"], shared["state"])
            if "commands" in (facts := answer["facts"]):
                answer["text"] += "; check the target, then resolve the effect"
                commands = operator_advice.resolve_commands(shared["execution"], facts)
                option = f" --site {shlex.quote(self.site)}"
                facts["commands"] = {case: line + option for case, line in commands.items()}
        return shared
