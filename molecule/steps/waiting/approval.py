"""The `approval` step: wait for a human decision without holding a worker slot."""

from dataclasses import replace
from typing import Final

import orjson

from molecule.component.approval_pause import SUBMITTER, Question
from molecule.component.capabilities import CoreCapabilities
from molecule.component.config import Config
from molecule.component.contract import StepContext
from molecule.component.data_flow import READS_ONE
from molecule.component.keys.key_expressions import as_keys
from molecule.component.purposes import Purpose
from molecule.component.registry import step
from molecule.component.spec import Example, Field, Spec
from molecule.expression.expression import data_error
from molecule.expression.places import PLAIN, within
from molecule.model.codec import lossless_json
from molecule.model.document import Document
from molecule.model.encoding.key_sets import digest
from molecule.model.errors import InvalidConfig
from molecule.model.naming import approval_ids
from molecule.model.naming.signal_names import is_signal_name
from molecule.model.records.record_keys import DEFAULT_KEEP_MS

_CHOICES: Final = ("approve", "reject")
_FAIL: Final = "fail"
_SUBJECT_KINDS: Final = ("user", "group", "token", "certificate")


@step(
    "approval",
    Spec(
        title="Ask for approval",
        icon="user-check",
        search_terms=("review", "human"),
        summary="Pause documents until a user decides, and stop those that are rejected.",
        fields={
            "question": Field.template(
                "Question that the approver reads, such as `Refund order ${order}?`. "
                "Notifications contain it, with its values.",
                required=False,
            ),
            "show": Field.mapping(
                "Values shown to the approver, as a mapping of names to expressions.",
                required=False,
            ),
            "ask_once_per": Field.mapping(
                "Key of the record, as in `{invoice: invoice_no}`. The record then waits alone, "
                "and later runs get its decision instead of asking again, unless `question` or "
                "`show` differs.",
                required=False,
            ).as_key(),
            "ask_once_for": Field.duration(
                "How long `ask_once_per` keeps a decision. Default: 400d."
            ),
            "choices": Field.texts(
                "Choices offered to the approver. Default: `approve` and `reject`.", required=False
            ),
            "on_timeout": Field.text(
                "Action when `timeout` passes without a decision: `fail` "
                "(`approval_timeout`, class `limit`), or one of `choices` to apply "
                "automatically.",
                default=_FAIL,
            ),
            "on_reject": Field.choice(
                "Whether a document that is not approved ends here. By default it does, unless "
                "every later write depends on the decision.",
                ("stop", "continue"),
                required=False,
            ).added_in("0.9.0"),
            "from": Field.texts(
                "Who may decide: `user:NAME`, `group:NAME`, `token:NAME` or `submitter`. A bare "
                "name is a group. Default: every caller with the permission `approval.decide`.",
                required=False,
            ),
            "not_from": Field.texts(
                "Who may not decide, even if `from` includes them, written as in `from`.",
                required=False,
            ),
            "notify": Field.text(
                "Notification route, defined in the environment file, that announces the "
                "pending approval.",
                required=False,
            ),
            "notify_values": Field.texts(
                "Names in `show` whose values the notification contains. Default: none, so that "
                "the approver must sign in to see them.",
                required=False,
            ),
            "into": Field.text(
                "Document field that receives `{choice, by, at, comment}`, unless the "
                "step sets `output`.",
                default="decision",
            ),
        },
        main_fields=("question", "show", "notify", "notify_values", "from"),
        waits=True,
        has_timeout=True,
        errors=(
            "`limit`: no decision arrived in time (`approval_timeout`), or the `show` values "
            "exceed `approval_show_bytes_max`."
        ),
        example=Example(
            config="{type: approval, show: {amount: total}, timeout: 2d, on_timeout: reject}",
            given=({"order": 7, "total": 1200},),
            gives=(
                (
                    "waits",
                    {
                        "choices": ("approve", "reject"),
                        "show": '{"amount":1200}',
                        "on_timeout": "reject",
                    },
                ),
            ),
        ),
        across_failover=(
            "The approval stays pending; each decision is consumed once, in a checkpoint."
        ),
    ),
)
class Approval(CoreCapabilities, standard=True):
    """Defines the approval request. The cluster stores the decision and the engine applies it."""

    data_flow = READS_ONE
    purpose = Purpose.LOOK_UP
    route_setting = "notify"

    def __init__(self, config: Config) -> None:
        self._show = config.expressions("show")
        key = config.expressions("ask_once_per")
        self.asks_once_per = key if key.items else None
        self._shown_in_key = as_keys(self._show, may_be_empty=True) if key.items else self._show
        self.keeps_decision_ms = DEFAULT_KEEP_MS
        if config.has("ask_once_for"):
            self.keeps_decision_ms = max(config.duration_ms("ask_once_for"), 1)
            if not key.items:
                raise InvalidConfig(
                    "ask_once_for: requires a key, as in `ask_once_per: {order: id}`"
                )
        self._choices = config.texts("choices") or _CHOICES
        self.offers_choice = len(self._choices) > 1
        has_approve = "approve" in self._choices
        self.rejecting = set(self._choices) - {"approve"} if has_approve else {"reject"}
        self.rejecting.intersection_update(self._choices)
        if config.optional_text("on_reject") == "stop" and not self.rejecting:
            raise InvalidConfig("on_reject: `choices` must include `approve` or `reject`")
        on_timeout = config.text("on_timeout")
        self._on_timeout = "" if on_timeout == _FAIL else on_timeout
        self._notify = config.optional_text("notify") or ""
        question = config.optional_template("question")
        self._question = question and within(question, PLAIN)
        self._notify_values = config.texts("notify_values")
        if self._notify_values and not self._notify:
            raise InvalidConfig("notify_values: requires a route, as in `notify: managers`")
        for name in self._notify_values:
            if name not in self._show.items:
                raise InvalidConfig(f"notify_values: {name!r} is not a name in `show`")
        self._approvers = _subjects(config, "from")
        self._excluded = _subjects(config, "not_from")
        self.default_into = config.text("into")
        for choice in self._choices:
            if not is_signal_name(choice) or choice == _FAIL:
                raise InvalidConfig(
                    f"choices: {choice!r} is not a valid choice; use letters, digits "
                    "and - _ . ('fail' is reserved)"
                )
        if len(set(self._choices)) != len(self._choices):
            raise InvalidConfig("choices: contains a duplicate")
        if self._on_timeout and self._on_timeout not in self._choices:
            allowed = ", ".join((_FAIL, *self._choices))
            raise InvalidConfig(f"on_timeout: {on_timeout!r} is not one of {allowed}")

    def process(self, document: Document, context: StepContext) -> Question:
        """Return the approval request that the document waits for."""
        try:
            text = lossless_json.dumps(self._show.values(document, context.names)).decode()
        except orjson.JSONEncodeError as error:
            raise data_error(f"show: cannot be serialized as JSON: {error}", field="show") from None
        question = Question(
            choices=self._choices,
            show=text,
            on_timeout=self._on_timeout,
            notify=self._notify,
            approvers=self._approvers,
            excluded=self._excluded,
            text=self._question.text(document, context.names) if self._question else "",
            notify_values=self._notify_values,
        )
        if self.asks_once_per is None:
            return question
        key = {
            name: one.text(document, context.names)
            for name, one in self.asks_once_per.items.items()
        }
        # A decision covers only the values that its approver saw, and only these approvers.
        text = lossless_json.dumps(self._shown_in_key.values(document, context.names)).decode()
        asked: tuple[object, ...] = (key, text, self._choices, self._approvers, self._excluded)
        if question.text:  # Without one, the digest must match the stored decisions.
            asked += (question.text,)
        record = approval_ids.record_correlation(digest(lossless_json.dumps(asked)))
        return replace(question, record=record)


def _subjects(config: Config, field: str) -> tuple[str, ...]:
    subjects = tuple(
        entry if entry == SUBMITTER or ":" in entry else f"group:{entry}"
        for entry in config.texts(field)
    )
    for subject in subjects:
        kind, _, name = subject.partition(":")
        if subject != SUBMITTER and (kind not in _SUBJECT_KINDS or not name or name[0] == " "):
            raise InvalidConfig(
                f"{field}: {subject!r} is not valid; write user:NAME, group:NAME, token:NAME or "
                f"{SUBMITTER}"
            )
    return subjects
