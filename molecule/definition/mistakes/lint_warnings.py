"""Report the mistakes that a process file shows, at their positions in it."""

import re
from collections.abc import Iterator
from functools import cache, partial
from typing import Final

from molecule.component.purposes import Store
from molecule.component.spec import FieldKind
from molecule.definition.mistakes import (
    expression_forms,
    literal_text,
    settings,
)
from molecule.definition.mistakes.settings import Mistake, Severity, Use
from molecule.definition.process.model import ProcessDefinition, StepNode
from molecule.definition.shapes import flow
from molecule.definition.shapes.problems import Keys
from molecule.definition.syntax.findings import OptionalAdvisory, Refusal
from molecule.definition.syntax.safe_yaml import YamlNode, all_nodes
from molecule.expression.expression import Expression
from molecule.model.errors import Finding
from molecule.model.types.shapes import Kind, Shape
from molecule.support import sql_tokens

_OLD_BOOLEANS: Final = {"yes": "true", "on": "true", "no": "false", "off": "false"}
_SQL_PARTS: Final = re.compile(
    r"(?P<string>'+)|(?P<condition>\b(?:WHERE|ON|HAVING|WHEN)\b)"
    r"|(?P<assignment>\b(?:SET|THEN)\b)|(?P<null>(?:!=|<>|=)\s*NULL\b)"
    r"|(?<![\w.:@$])(?P<same>[a-z_]\w*)\s*=\s*(?P=same)(?=\s*(?:$|[);]|AND\b|OR\b|ORDER\b|LIMIT\b))"
    r"|(?P<joined>(?<=SET\s)\s*\w+\s*=\s*(?::?\w+|'+)\s+AND\s+\w+\s*=)",
    re.IGNORECASE | re.DOTALL,
)
_UNREAD_PROPERTIES: Final = Mistake(
    Severity.ADVICE,
    "`set` writes properties, which no step reads, and leaves the document unchanged",
    "to add a field, use a `map` step with `merge: true`",
)

_Located = Iterator[tuple[Keys, Mistake]]


def find(
    definition: ProcessDefinition, root: YamlNode, start: Shape | None = None
) -> list[Finding]:
    """Return the warnings for the process's own file. `start` is the shape of its input."""
    steps = {
        (step.place.line, step.place.column): step
        for step in definition.declared_steps()
        if step.place.file == definition.file
    }
    shapes = cache(lambda: flow.follow(definition, {}, start).inputs)

    may_read_properties = cache(partial(_may_read_properties, definition))

    def is_field(step: StepNode, path: str) -> bool:
        return step.path in shapes() and _has_single_value(shapes()[step.path].value, path)

    findings = [_finding(definition.file, "", root, *one) for one in _of_schedule(root)]
    for where, node in all_nodes(root):
        if node.kind == "map" and (step := steps.get((node.line, node.column))):
            found = [*_of_settings(step, partial(is_field, step)), *_of_yaml(step, node)]
            if step.capabilities.writes_store is Store.PROPERTIES and not may_read_properties():
                found.append((("set",), _UNREAD_PROPERTIES))
            findings += (_finding(definition.file, where, node, *one) for one in found)
    return list(dict.fromkeys(findings))


def _has_single_value(shape: Shape, path: str) -> bool:
    for name in [path] if path in shape.fields else path.split("."):
        if name not in shape.fields:
            return False
        shape = shape.fields[name]
    return shape.kind in (Kind.SCALAR, Kind.UNKNOWN)


def _finding(file: str, where: str, node: YamlNode, keys: Keys, mistake: Mistake) -> Finding:
    for key in keys:
        if isinstance(key, int) and key < len(node.elements):
            where, node = f"{where}[{key}]", node.elements[key]
        elif isinstance(key, str) and key in node.items:
            where, node = f"{where}.{key}".removeprefix("."), node.items[key]
    position = (node.line, node.column)
    kind = Refusal if mistake.severity is Severity.ERROR else OptionalAdvisory
    return kind(file, *position, where, mistake.what, mistake.hint)


def _of_settings(step: StepNode, is_field: literal_text.IsField) -> _Located:
    own = list(settings.of_step(step))
    is_unread = settings.unless_read(own, is_field)
    for setting in own:
        found: list[Mistake] = []
        if not isinstance(setting.value, Expression):
            found += literal_text.by_syntax(setting)
            if not found and setting.reads_input:
                found += literal_text.by_fields(setting, is_unread)
        elif setting.use is Use.FIELD and re.fullmatch(r"[a-z_]\w*(\.[a-z_]\w*)+", setting.name):
            outer, _, inner = setting.name.partition(".")
            what = f"{setting.name} is one field with a dot in its name"
            hint = f"for a nested field, write `{outer}: {{{inner}: ...}}`"
            found.append(Mistake(Severity.ADVICE, what, hint))
        for part in setting.parts:
            if isinstance(part, Expression):
                found += expression_forms.mistakes(part.source, setting)
        yield from ((setting.keys, mistake) for mistake in found)


def _may_read_properties(definition: ProcessDefinition) -> bool:
    steps = list(definition.declared_steps())
    parts = (part for one in steps for setting in settings.of_step(one) for part in setting.parts)
    is_read = any(isinstance(x, Expression) and "properties" in x.program.names for x in parts)
    is_passed_on = definition.trigger.capabilities.is_called or any(
        not one.names_its_inputs
        or one.spec.calls
        or one.capabilities.starts_process
        or one.capabilities.runs_scripts_ahead
        or one.verify is not None
        or "code" in one.config
        for one in steps
    )
    return is_read or is_passed_on


def _of_yaml(step: StepNode, node: YamlNode) -> _Located:
    for name, field in step.spec.fields.items():
        if name not in node.items:
            continue
        yield from _of_value(
            node.items[name], (name,), is_template=field.kind is FieldKind.TEMPLATE
        )
        if name == "statement" and field.kind is FieldKind.TEXT:
            parameters = node.items["parameters"].items if "parameters" in node.items else {}
            yield from (((name,), one) for one in _of_sql(node.items[name].text, set(parameters)))


def _of_value(node: YamlNode, keys: Keys, *, is_template: bool) -> _Located:
    def misread(what: str, hint: str) -> Mistake:
        return Mistake(Severity.ERROR, what, hint)

    if node.ends_at_hash:
        yield keys, misread("# starts a comment, which ends this value", "put the value in quotes")
    elif is_template and len(keys) > 1 and node.offset == 0 and node.text.lower() in _OLD_BOOLEANS:
        hint = f"write {_OLD_BOOLEANS[node.text.lower()]}, or put the string in quotes"
        yield keys, misread(f"{node.text} is read as a string", hint)
    previous_line = 0
    for key, item in node.items.items():
        line = node.keys[key][0]
        if is_template and item.kind == "scalar" and item.value is None and not item.text:
            what = f"`{key}` is read as a field without a value"
            if ":" in key:
                yield (*keys, key), misread(what, "put a space after the colon")
            elif line == previous_line:
                yield (*keys, key), misread(what, "put a value that has a comma in quotes")
        previous_line = line
        yield from _of_value(item, (*keys, key), is_template=is_template)
    for index, item in enumerate(node.elements):
        yield from _of_value(item, (*keys, index), is_template=is_template)


def _of_sql(statement: str, parameters: set[str]) -> Iterator[Mistake]:
    if found := literal_text.placeholder_in(re.sub(r"'[{\d,}]*'", "", statement)):
        hint = "write :NAME without quotes, and give its value in `parameters`"
        yield Mistake(Severity.ERROR, f"{found[0]} is literal text here", hint)
    is_condition = False
    for part in _SQL_PARTS.finditer(sql_tokens.guess(statement).masked("'")):
        is_condition = bool(part["condition"]) or (is_condition and not part["assignment"])
        if part["null"] and is_condition:
            hint = "write IS NULL or IS NOT NULL"
            yield Mistake(Severity.ERROR, f"{part[0]} is never true in SQL", hint)
        if part["same"] and is_condition:
            hint = f"write :{part['same']} for a parameter"
            yield Mistake(Severity.ERROR, f"{part[0]} is true for every row", hint)
        if part["joined"]:
            what = "AND in SET makes one condition of the assignments"
            yield Mistake(Severity.ERROR, what, "separate them with a comma")
        string = statement[part.start() : part.end()] if part["string"] else ""
        for name in re.findall(r"(?<![:\w]):([A-Za-z_]\w*)", string):
            if name in parameters or string.strip("'%") == f":{name}":
                hint = "remove the quotes, and add any % to the value in `parameters`"
                what = f":{name} is literal text in a quoted string"
                yield Mistake(Severity.ERROR, what, hint)


def _of_schedule(root: YamlNode) -> _Located:
    cron = root.items["trigger"].items.get("cron") if "trigger" in root.items else None
    if cron is not None and (match := re.fullmatch(r"\* +(\d+|\*/\d+)((?: +\S+){3})", cron.text)):
        what = f"{cron.text} runs in every minute of those hours"
        hint = f"write 0 {match[1]}{match[2]} for one run, or 0-59 for every minute"
        yield ("trigger", "cron"), Mistake(Severity.ERROR, what, hint)
