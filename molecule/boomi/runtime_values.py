"""Translate the values that Boomi's runtime supplies: dates, counters and execution properties."""

import re
from dataclasses import dataclass
from typing import Final
from xml.etree.ElementTree import Element

from molecule.boomi import date_masks, function_files, properties
from molecule.boomi.export_reader import Component
from molecule.boomi.jsonata_text import quote
from molecule.boomi.translation import (
    Finding,
    Step,
    Translation,
    UntranslatableError,
    child,
    for_each_document,
    whole_number,
)

_MILLIS: Final = {
    "seconds": 1_000,
    "minutes": 60_000,
    "hours": 3_600_000,
    "days": 86_400_000,
    "weeks": 604_800_000,
}
_MONTHS: Final = {"months": 1, "years": 12}
_SITE_PROPERTIES: Final = frozenset({"Account Id", "Atom Id", "Atom Name", "Node Id"})
_ADD_MONTHS: Final = """\
/* A time some months later. A day that the month lacks becomes its last day. */
function($ms, $months) {(
  $part := function($picture) { $number($fromMillis($ms, $picture)) };
  $start := function($n) {
    $toMillis($floor($n / 12) & "-" & $pad($string($n % 12 + 1), -2, "0") & "-01T00:00:00Z")
  };
  $month := $part("[Y0001]") * 12 + $part("[M1]") - 1 + $months;
  $day := 86400000;
  $min([$start($month) + $part("[D1]") * $day, $start($month + 1)]) - $day + $ms % $day
)}
"""
_UNIQUE_NUMBER: Final = """\
/* A number of 19 digits that is derived from a text. */
function($text) { "1" & $substring($pad($replace($sha256($text), /[a-f]/, ""), 18, "0"), 0, 18) }
"""


@dataclass(frozen=True, slots=True)
class RuntimeValues:
    """Returns string expressions, and adds the steps that they need to `before`."""

    translation: Translation
    process_name: str
    before: list[Step]
    findings: list[Finding]

    def parameter(self, element: Element) -> str:
        match element.get("valueType"):
            case "date":
                return self._date(child(element, "dateparameter"))
            case "keygen":
                return self._sequential(child(element, "keygenparameter"))
            case "unique":
                return self._unique()
        return self._execution(child(element, "executionparameter").get("executionproperty", ""))

    def _date(self, element: Element) -> str:
        mask = element.get("datetimemask") or date_masks.INTERNAL
        match kind := element.get("dateparametertype"):
            case "current":
                millis = "$millis()"
            case "relative":
                millis = self._relative(child(element, "datedelta"))
            case "last" | "lastsuccessful":
                return date_masks.formatted(self._last_run(only_successful=kind != "last"), mask)
            case _:
                raise UntranslatableError(f"the date {kind} has no translation", "use `$now`")
        if re.search("ss|S", mask):
            self._review(
                "the current time is the start of the execution, in UTC",
                "check that it does not measure a duration or make a name unique",
            )
        return date_masks.formatted(millis, mask)

    def _execution(self, name: str) -> str:
        match name:
            case "Process Name":
                return quote(self.process_name)
            case "Process Id":
                return quote(self._process().id)
            case "Execution Id":
                return "$execution.id"
            case "Document Count":
                self.before.extend(
                    {"id": id_, "type": "variable.set", "set": {"document_count": value}}
                    for id_, value in (("reset", "0"), ("count", "$variables.document_count + 1"))
                )
                return "$string($variables.document_count)"
        if name not in _SITE_PROPERTIES:
            reason = f"the execution property {name} has no translation"
            raise UntranslatableError(reason, "use `$execution`")
        value = name.lower().replace(" ", "_")
        self.translation.environment_values.setdefault(value, "molecule")
        self._review(f"{name} is the environment value `{value}`", "set it in each environment")
        return f"$environment.values.{value}"

    def _unique(self) -> str:
        name = f"unique_{len(self.before) + 1}"
        function = function_files.define(self.translation, "unique_number", _UNIQUE_NUMBER)
        count = "$variables.unique_values"
        steps: list[Step] = [
            {"type": "variable.set", "set": {"unique_values": f"({count} ?? 0) + 1"}},
            {"type": "set", "set": {name: f'{function}($execution.id & "/" & {count})'}},
        ]
        self.before.append({"id": "unique", **for_each_document(steps)})
        return f"$properties.{name}"

    def _sequential(self, element: Element) -> str:
        if not (counter := element.get("keyname")):
            raise UntranslatableError("a sequential value has no name", "name it and import again")
        name = f"counter_{len(self.before) + 1}"
        row = {"table": "boomi-counters", "key": quote(counter)}
        value = f"$add($or_default($properties.{name}, 0), 1)"
        condition = {"if": "unchanged", "was": f"$properties.{name}"}
        steps: list[Step] = [
            {"type": "table.get", **row, "missing": "null", "output": {"property": name}},
            {
                "type": "table.put",
                **row,
                "value": f"${{{value}}}",
                **condition,
                **_even_if_failed(),
            },
        ]
        self.before.append({"id": "counter", **for_each_document(steps)})
        self._review(
            f"the counter {counter} starts at 1, and one of two simultaneous increments fails",
            "store Boomi's last value in the key table `boomi-counters`",
        )
        width = whole_number(element, "keyfixtolength")
        return f'$pad({value}, -{width}, "0")' if width else value

    def _relative(self, delta: Element) -> str:
        amount, unit = whole_number(delta, "value"), delta.get("unit", "")
        sign = {"plus": "+", "minus": "-"}.get(delta.get("sign", ""))
        if sign and unit in _MILLIS:
            return f"$millis() {sign} {amount} * {_MILLIS[unit]}"
        if sign and unit in _MONTHS:
            function = function_files.define(self.translation, "add_months", _ADD_MONTHS)
            return f"{function}($millis(), {sign.strip('+')}{amount * _MONTHS[unit]})"
        raise UntranslatableError("a relative date has an unknown sign or unit", "use `$millis`")

    def _last_run(self, *, only_successful: bool) -> str:
        process = self._process()
        if process.body.get("updateRunDates") == "false":
            reason = "the process reads the date of its last run, but does not capture run dates"
            raise UntranslatableError(reason, "turn on Capture Run Dates, and import again")
        name = self.translation.names[process.id]
        suffix = name.replace("-", "_")
        steps: list[Step]
        if only_successful:
            variable, stored = f"last_success_of_{suffix}", f"start_of_{suffix}"
            properties.persist_variable(self.translation, self.process_name, stored)
            previous = f"$variables.{variable} ?? $variables.{stored} ?? 0"
            assignments = {variable: previous, stored: "$millis()"}
            steps = [{"id": "last-success", "type": "variable.set", "set": assignments}]
        else:
            variable = f"last_run_of_{suffix}"
            row = {"table": "boomi-run-dates", "key": quote(name)}
            previous = f"$variables.{variable} ?? $or_default($properties.last_run, 0)"
            steps = [
                {"type": "table.get", **row, "missing": "null", "output": {"property": "last_run"}},
                {"id": "last-run", "type": "variable.set", "set": {variable: previous}},
                {"type": "table.put", **row, "value": "${$millis()}", **_even_if_failed()},
            ]
        first = self.translation.first_steps.setdefault(self.process_name, [])
        first += [step for step in steps if step not in first]
        self._review(
            "Boomi's run dates are not exported, so the first execution sees 1970-01-01",
            f"replace the 0 where `{variable}` is set with the last run, in milliseconds",
        )
        return f"$variables.{variable}"

    def _process(self) -> Component:
        process, *others = self.translation.processes(self.process_name)
        if others:
            reason = f"several processes are called {self.process_name}"
            raise UntranslatableError(reason, "rename them and import again")
        return process

    def _review(self, reason: str, suggestion: str) -> None:
        self.findings.append(("review", reason, suggestion))


def _even_if_failed() -> dict[str, list[str]]:
    """Return the setting for a counter or a run date, which Boomi stores even if the run fails."""
    return {"accept_warnings": ["early_bookmark"]}
