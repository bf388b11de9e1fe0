"""Fail a write of which the application has ignored or changed a value. This does no I/O."""

from collections.abc import Collection, Iterator, Mapping
from dataclasses import replace
from typing import Any, Final

from molecule.component.config import Config
from molecule.component.contract import FailedRecord, Reply
from molecule.component.conversions.declared_values import DeclaredValues
from molecule.component.conversions.exact_numbers import decimal_of
from molecule.component.imported_api import ApiOperation, Declared
from molecule.component.spec import Field
from molecule.component.sync.differences import Difference, difference
from molecule.component.sync.values import instant_of, is_empty
from molecule.model.effect import PARTLY_CREATED, ErrorClass
from molecule.model.errors import StepError

FIELDS: Final = {
    "check_values": Field.boolean(
        "Fail if the application has ignored or changed one of the values.", default=True
    ).added_in("0.9.0")
}
UNCHECKED: Final = "; warning: the record cannot be read back, so its values are unchecked"
_NAMES_MAX: Final = 5


def is_checked(operation: ApiOperation, config: Config) -> bool:
    """Return a step's `check_values`, unless the record type has a parameter of that name."""
    is_setting = "check_values" in config and "check_values" not in operation.inputs
    return not is_setting or config.boolean("check_values")


class StoredValues:
    """Compares the values of a create or an update with the record as it was stored."""

    def __init__(
        self,
        declared: Declared,
        *,
        is_create: bool,
        is_checked: bool = True,
        version: str | None = None,
        assigned: Collection[str | None] = (),
    ) -> None:
        """Take the ID and the change time as `assigned`, because they are not meant as changes."""
        self._is_create, self._read_as = is_create, declared.read_as
        self.is_checked = is_checked
        self._types = DeclaredValues(declared.fields)
        self._fields, self._other_empty = declared.fields, declared.empty
        excluded = {version, *(name for name, path in self._read_as.items() if path is False)}
        read_only = {name: one for name, one in declared.fields.items() if one.get("read_only")}
        self._uncompared = excluded.union(read_only)
        self._read_only = {
            name: field.get("empty")
            for name, field in read_only.items()
            if name not in excluded and name not in assigned
        }

    def needs_former(self, sent: Mapping[str, Any]) -> bool:
        """Return whether an update has read-only values, which are harmless if they are unchanged.

        Only the record before the write shows that, because the write may recalculate a total.
        """
        is_compared = self.is_checked and not self._is_create
        return is_compared and any(_lookup(sent, name)[0] for name in self._read_only)

    def problem(
        self,
        sent: Mapping[str, Any],
        record: Mapping[str, Any] | None,
        former: Mapping[str, Any] | None = None,
    ) -> str:
        """Return what was not stored, or an empty string. It has no values, which may be secret.

        `record` and `former` are the record after and before the write, or None if it is unknown.
        """
        if not self.is_checked:
            return ""
        sent = self._types.decoded(sent)
        record, former = self._types.read(record), self._types.read(former)
        read_only = list(self._ignored(sent, [one for one in (former, record) if one is not None]))
        names = read_only + ([] if record is None else list(self._differing(sent, record, "")))
        if not names:
            return ""
        listed = ", ".join(f"`{name}`" for name in names[:_NAMES_MAX])
        if len(names) > _NAMES_MAX:
            listed += f" and {len(names) - _NAMES_MAX} more"
        advice = "check the value and the permissions of the connection's user"
        if read_only:
            advice = f"`{read_only[0]}` is read-only, so remove it or write another field"
        advice += ", or set `check_values: false`"
        return f"the application has ignored or changed {listed}; {advice}"

    def failed(self, reply: Reply, problem: str, record_id: Any, *, is_once: bool) -> Reply:
        """Raise the error for a `problem`, or return a reply with the record as a dead letter."""
        if not self._is_create:
            code = "partly_applied" if is_once else "not_stored"
            message = f"record {record_id} was updated, but {problem}"
            raise StepError(message, error_class=ErrorClass.DATA, error_code=code)
        message = f"record {record_id} was created, so do not repeat this step, but {problem}"
        if is_once:
            raise StepError(message, error_class=ErrorClass.DATA, error_code="partly_applied")
        # Only the application's short-lived idempotency key protects this step. If later steps did
        # not mark the record, each later run could create it again.
        failure = FailedRecord(0, reply.values[0], PARTLY_CREATED, message)
        return replace(reply, failed_records=(failure,))

    def _ignored(
        self, sent: Mapping[str, Any], records: Collection[Mapping[str, Any]]
    ) -> Iterator[str]:
        """Yield the read-only fields whose sent value is in none of the records."""
        for name, empty in self._read_only.items():
            is_sent, value = _lookup(sent, name)
            value = _without(value, empty)
            if not is_sent or (self._is_create and is_empty(value)):
                continue
            shown = (_without(_lookup(one, name)[1], empty) for one in records)
            if all(difference(value, one) is Difference.SIGNIFICANT for one in shown):
                yield name

    def _differing(
        self, sent: Mapping[str, Any], shown: Mapping[str, Any], prefix: str
    ) -> Iterator[str]:
        for key, value in sent.items():
            name = prefix + key
            # An empty value in a new record asks for the default. `@` marks an annotation.
            empty = self._fields[name].get("empty") if name in self._fields else self._other_empty
            is_default = self._is_create and is_empty(_without(value, empty))
            if name in self._uncompared or "@" in key or is_default:
                continue
            path = None if isinstance(value, dict) else self._read_as.get(name)
            is_shown, stored = _lookup(shown, path or key)
            if not (is_shown or path):
                continue  # The field may be write-only.
            if isinstance(value, dict) and value and isinstance(stored, dict):
                yield from self._differing(value, stored, f"{name}.")
            elif not self._is_kept(value, stored, name):
                yield name

    def _is_kept(self, sent: Any, shown: Any, name: str) -> bool:
        if difference(sent, shown) is not Difference.SIGNIFICANT:
            return True
        if isinstance(sent, str) and isinstance(shown, str) and _is_recased(sent, shown):
            return True
        if isinstance(sent, dict) and isinstance(shown, dict):
            return not any(self._differing(sent, shown, f"{name}."))
        if isinstance(sent, list) and isinstance(shown, list):
            # A list of objects, such as custom fields, often merges with the stored one.
            return any(isinstance(one, dict) for one in (*sent, *shown)) and all(
                any(self._is_kept(item, one, name) for one in shown) for item in sent
            )
        if isinstance(sent, dict) and all(map(is_empty, sent.values())):
            return True
        return _is_other_form(sent, shown)


def _is_recased(sent: str, shown: str) -> bool:
    return sent.casefold().split() == shown.casefold().split()


def _is_other_form(sent: Any, shown: Any) -> bool:
    """Return whether two values cannot be compared, such as an ID and the object that it names."""
    if is_empty(shown) or shown is False:
        return False
    if isinstance(sent, dict | list) or isinstance(shown, dict | list):
        return sent is not None or _holds_nothing(shown)
    if not isinstance(sent, str) or not sent:
        return False
    if isinstance(shown, str):
        return instant_of(sent) is not None and shown.startswith("/Date(")
    return decimal_of(sent) is None and decimal_of(shown) is not None


def _without(value: Any, empty: Any) -> Any:
    return None if type(value) is type(empty) and value == empty else value


def _holds_nothing(value: Any) -> bool:
    return all(map(_holds_nothing, value.values())) if isinstance(value, dict) else not value


def _lookup(record: Any, name: str) -> tuple[bool, Any]:
    """Return whether a record has a possibly nested field, and its value."""
    for part in (name,) if name in record else name.split("."):
        if not (isinstance(record, Mapping) and part in record):
            return False, None
        record = record[part]
    return True, record
