"""Rewrite the process and connection files of releases up to 0.8.0 in today's language.

A default of language version 1 is written out, and a renamed field gets its present name. A removed
setting is deleted, unless that could change keys or written values. Such a setting stays in the
file, so that a deployment refuses it until the owner deletes the line.
"""

import json
import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field, replace
from typing import Any, Final, NamedTuple

import yaml

from molecule.definition.syntax import removed_settings, yaml_editing
from molecule.definition.syntax.findings import Findings
from molecule.definition.syntax.safe_yaml import YamlNode, load
from molecule.migrations import process_settings, text_formulas
from molecule.migrations.process_settings import RENAMED, SETTINGS, Part, Setting, Value
from molecule.model.settings.limits import Limits
from molecule.support import sql_tokens

# A stored file has passed the limits of its own cluster, which may be higher than the defaults.
_LIMITS: Final = Limits(yaml_bytes_max=2**31, yaml_depth_max=200, yaml_events_max=2**31)
_PATH_FIELDS: Final = (
    *("steps", "then", "else", "body", "finally", "default", "rejected", "source"),
    *("verify", "undo", "catch"),
)
_CONNECTION_NAMES: Final = {"refuses_by_503": "treat_503_as_definite", "written": "encoding"}
_OLD_NAMES: Final = {*(name for name, _ in RENAMED), *_CONNECTION_NAMES, *removed_settings.FIELDS}
_COMMANDS: Final = "begin|start|set|prepare|commit|rollback|end|abort|save|release|xa"
_OLD_ENTRIES: Final = (
    ("molecule", r"(?!\s*2\b)"),
    # A comment may come before the command.
    ("statement", rf"""[\s"'|>+\d-]*(?:(?<=--)|[/#]|(?i:{_COMMANDS}))"""),
    ("types", r"""\s*["']?(values|source)\b"""),  # A `map` has a field of this name too.
    *((name, "") for name in sorted(_OLD_NAMES - {"types"})),
    *((one.name, rf"""\s*["']?{value}\b""") for one in SETTINGS for value in one.respelled),
)
_MAY_BE_OLD: Final = re.compile(
    r"\b("
    + "|".join(rf"""{name}["']?\s*:{value}""" for name, value in _OLD_ENTRIES)
    + ")|"
    + "|".join(removed_settings.WARNING_CODES)
)
_RENAMED_CODES: Final = dict.fromkeys(("missing_effect_key", "repeated_append"), "missing_once_per")
_HELD_CODE: Final = "multiplied_rows"
"""Accepting it stated that a read must repeat. Only a new `foreach` can keep that result."""
_QUERIES: Final = re.compile(r"sql\.(call|query)|(file|ftp|object|sftp|smb)\.list")
_WRITES: Final = re.compile(r"sql\.(call|execute|insert)|.+\.(create|update|upsert)")
_UPDATES: Final = re.compile(r".+\.(update|upsert)|salesforce\.bulk")
_RECORD_WRITES: Final = re.compile(r"[^.]+\.[^.]+\.(create|update)")
_MAPPING_UPDATES: Final = (
    "sql.upsert",
    "hubspot.upsert",
    "salesforce.update",
    "salesforce.upsert",
)
_FIELD_PATH: Final = re.compile(r"(?!(true|false|null)$)[^\W\d][\w.]*")
_TABLE_WRITES: Final = re.compile(r"(delta|iceberg|snowflake|sql)\.write")
_FILE_WRITES: Final = re.compile(r"(file|ftp|sftp|smb)\.write|object\.put")
_OTHER_DATABASES: Final = ("sqlite", "mysql", "mariadb", "sqlserver", "oracle")


class Hold(NamedTuple):
    """A removed setting whose deletion could change keys or written values."""

    description: str
    on_postgresql: str
    """The step's connection, if the setting matters only for PostgreSQL."""

    def applies(self, urls: Mapping[str, Sequence[str]]) -> bool:
        """Return whether the setting may matter, given the known URLs of each connection."""
        known = urls.get(self.on_postgresql) or [""]
        return not all(url.startswith(_OTHER_DATABASES) for url in known)


@dataclass(slots=True)
class MigratedFile:
    """The new text of a file, with a line for each change."""

    text: str
    changes: list[str] = field(default_factory=list)
    holds: list[Hold] = field(default_factory=list)
    is_version_1: bool = False


def may_be_old(path: str, text: str) -> bool:
    """Return False if a file certainly needs no migration, without parsing it."""
    is_definition = path.startswith(("processes/", "connections/", "environments/"))
    return is_definition and path.endswith(".yaml") and _MAY_BE_OLD.search(text) is not None


def migrate(
    path: str,
    folder: Mapping[str, str],
    *,
    has_defaults_of_0_5: bool = False,
    cascades: bool = False,
    guards_formulas: bool = False,
    urls: Mapping[str, Sequence[str]] | None = None,
) -> MigratedFile:
    """Return one of a folder's files in today's language. An invalid file is returned unchanged.

    `cascades` keeps the `sql.replace` of releases before 0.7.0. `urls` are those of each connection
    in all environments, if they are known. `guards_formulas` is for a version that may have
    stored keys from CSV files.
    """
    root = load_stored(folder[path])
    if root is None or root.kind != "map":
        return MigratedFile(folder[path])

    def edit(text: str) -> _Editor:
        editor = _Editor(MigratedFile(text), root.plain())
        if path.startswith("processes/"):
            related = _with_called(root, folder)
            _migrate_process(
                editor,
                root,
                related,
                has_defaults_of_0_5=has_defaults_of_0_5,
                cascades=cascades,
                urls=urls or {},
            )
            for part in filter(text_formulas.needs_guard, _parts(root) if guards_formulas else ()):
                editor.set(part, ("layout", "formulas"), "refuse")
        else:
            _migrate_connections(editor, root, is_environment=path.startswith("environments/"))
        return editor

    with suppress(yaml.YAMLError, ValueError):
        editor = edit(folder[path])
        if (
            edited := load_stored(editor.file.text)
        ) is not None and edited.plain() == editor.expected:
            return editor.file
    # An unusual layout, such as a key without a colon, is given up so that the version still opens.
    return edit(_as_json(root)).file


def _as_json(node: YamlNode) -> str:
    """Return a node's text with each number spelled as before."""
    if node.kind == "map":
        items = (
            f"{json.dumps(key, ensure_ascii=False)}: {_as_json(one)}"
            for key, one in node.items.items()
        )
        return f"{{{', '.join(items)}}}"
    if node.kind == "list":
        return f"[{', '.join(map(_as_json, node.elements))}]"
    is_text = isinstance(node.value, str) and not node.is_large_integer
    return json.dumps(node.value, ensure_ascii=False) if is_text else node.text or "null"


def migrate_all(folder: Mapping[str, str], *, has_defaults_of_0_5: bool = False) -> dict[str, str]:
    """Return all files of a folder in today's language."""
    return {
        path: migrate(path, folder, has_defaults_of_0_5=has_defaults_of_0_5).text
        if may_be_old(path, text)
        else text
        for path, text in folder.items()
    }


def load_stored(text: str) -> YamlNode | None:
    """Parse a stored file, or return None if it is invalid."""
    return load(text.encode(), Findings("", limit=1), _LIMITS)


def _with_called(root: YamlNode, folder: Mapping[str, str]) -> list[YamlNode]:
    """Return a process with those that it may call, which cannot call others."""
    calls = [one for one in process_settings.steps_in(root) if one.items["type"].text == "call"]
    if not calls:
        return [root]
    names = " ".join(str(one.plain()) for one in calls)
    files = (text for path, text in folder.items() if path.startswith("processes/"))
    others = filter(None, map(load_stored, (text for text in files if "called" in text)))
    return [root, *(one for one in others if process_settings.text(one, "process") in names)]


@dataclass(frozen=True, slots=True)
class _Editor:
    file: MigratedFile
    expected: dict[str, Any]
    """The value that the edited text must have."""

    def set(self, part: Part, keys: Sequence[str], value: Value | list[str]) -> None:
        self.file.text = yaml_editing.set_value(self.file.text, (*part.path, *keys), value)
        self._map((*part.path, *keys[:-1]))[keys[-1]] = value
        self.note(part, f"wrote `{'.'.join(keys)}: {_as_text(value)}`")

    def delete(self, part: Part, name: str) -> None:
        self.file.text = yaml_editing.delete_key(self.file.text, (*part.path, name))
        del (owner := self._map(part.path))[name]
        if not owner:
            del self._map(part.path[:-1])[part.path[-1]]
        self.note(part, f"deleted `{name}`")

    def rename(self, part: Part, name: str, new: str) -> None:
        if name in part.node.items:
            self.file.text = yaml_editing.rename_key(self.file.text, (*part.path, name), new)
            self._map(part.path)[new] = self._map(part.path).pop(name)
            self.note(part, f"renamed `{name}` to `{new}`")

    def _map(self, path: Sequence[str | int]) -> Any:
        owner: Any = self.expected
        for key in path:
            if isinstance(owner, dict) and owner.get(key) is None:
                owner[key] = {}
            owner = owner[key]
        return owner

    def note(self, part: Part, change: str) -> None:
        self.file.changes.append(f"{part.name}: {change}".removeprefix(": "))


def _migrate_process(
    editor: _Editor,
    root: YamlNode,
    related: Sequence[YamlNode],
    *,
    has_defaults_of_0_5: bool,
    cascades: bool,
    urls: Mapping[str, Sequence[str]],
) -> None:
    is_version_1 = "molecule" in root.items and root.items["molecule"].value == 1
    if is_version_1:
        editor.file.is_version_1 = True
        editor.set(Part("", "", (), root, root), ("molecule",), 2)
    for found in _parts(root):
        part = replace(found, related=related)
        for (name, new), types in RENAMED.items():
            if part.type in types:
                editor.rename(part, name, new)
        for setting in SETTINGS:
            if not setting.types or part.type in setting.types:
                old = setting.default(is_of_0_5=has_defaults_of_0_5) if is_version_1 else None
                _migrate_setting(editor, part, setting, old, urls)
        _hold_transaction_step(editor, part)
        if cascades and part.type == "sql.replace" and "table_rules" not in part.node.items:
            editor.set(part, ("table_rules",), "cascade")
    _keep_sending_rejections(editor, root)
    _keep_returned_files_newest(editor, root)
    _keep_shared_catches(editor, root)
    _keep_partial_replacements(editor, root, related)
    _keep_absent_parents(editor, root)
    _keep_accepted_responses(editor, root)
    _keep_discarding_results(editor, root)
    _keep_varying_results(editor, root)
    _migrate_accepted_warnings(editor, root)


def _hold_transaction_step(editor: _Editor, part: Part) -> None:
    """Hold a process that expects BEGIN or ROLLBACK to span steps, which never had that effect."""
    source = process_settings.text(part.node, "statement")
    is_sql = part.type in ("sql.execute", "sql.query", "sql.lookup")
    if is_sql and (command := sql_tokens.guess(source).transaction_command):
        description = f"`statement: {command}` (use a `transaction` block) in {part.name}"
        editor.file.holds.append(Hold(description, ""))


def _keep_sending_rejections(editor: _Editor, root: YamlNode) -> None:
    """Let all documents pass the approvals before a step that accepted `ignored_decision`."""
    parts = [*_steps(root.items.get("steps"), ("steps",), root, ""), Part("", "", (), root, root)]
    accepting = [at for at, one in enumerate(parts) if "ignored_decision" in _accepted(one)]
    for part in parts[: max(accepting, default=0)]:
        if part.type == "approval" and not part.has("on_reject"):
            editor.set(part, ("on_reject",), "continue")


def _keep_returned_files_newest(editor: _Editor, root: YamlNode) -> None:
    """State the choice of a watch whose process accepted `returned_file`."""
    parts = [*_parts(root), Part("", "", (), root, root)]
    is_watch = parts[0].path == ("trigger",) and parts[0].has("pattern") and parts[0].has("after")
    is_accepted = any("returned_file" in _accepted(one) for one in parts)
    if is_watch and is_accepted and not parts[0].has("if_same_name"):
        editor.set(parts[0], ("if_same_name",), "newest")


def _keep_shared_catches(editor: _Editor, root: YamlNode) -> None:
    """Let a `try` that accepted `shared_catch` still send all its documents to the catch."""
    parts = [Part("", "", (), root, root), *_steps(root.items.get("steps"), ("steps",), root, "")]
    accepting = [one.path for one in parts if "shared_catch" in _accepted(one)]
    for part in parts:
        is_accepted = any(part.path[: len(path)] == path for path in accepting)
        if part.type == "try" and is_accepted and not part.has("each"):
            editor.set(part, ("each",), value=False)


def _keep_partial_replacements(
    editor: _Editor, root: YamlNode, related: Sequence[YamlNode]
) -> None:
    """Let a part of a list replace the targets for which `partial_replacement` was accepted."""
    parts = [Part("", "", (), root, root), *_steps(root.items.get("steps"), ("steps",), root, "")]
    accepting = [one.path for one in parts if "partial_replacement" in _accepted(one)]
    gives_part = any(
        step.items["type"].text in ("dedup", "diff", "mail.fetch", "queue.get")
        or not step.items.keys().isdisjoint(("cursor", "paginate_cursor", "since", "on_error"))
        for process in (related if accepting else ())
        for step in process_settings.steps_in(process)
    )
    removers: dict[tuple[str | int, ...], Part] = {}
    for at, part in enumerate(parts):
        # A trigger's part failed even if it was accepted, unless a later step used the table.
        is_staging = any(one.connection == part.connection for one in parts[at + 1 :])
        is_accepted = any(part.path[: len(path)] == path for path in accepting)
        if not (is_accepted and part.connection and (gives_part or is_staging)):
            continue
        is_table = _TABLE_WRITES.fullmatch(part.type) and part.value("mode") == "replace"
        is_file = _FILE_WRITES.fullmatch(part.type) and "${" not in str(part.value("path"))
        if part.type == "sql.replace" or is_table or is_file:
            removers[part.path] = part
            continue
        for one in parts[: at + 1]:
            is_clear = one.type == "sql.execute" and one.value("write_kind") == "clear"
            if is_clear and one.connection == part.connection:
                removers[one.path] = one
    for part in removers.values():
        if not part.has("if_incomplete"):
            editor.set(part, ("if_incomplete",), "replace")


def _keep_accepted_responses(editor: _Editor, root: YamlNode) -> None:
    """State in each write what its process has accepted about the target's response."""
    parts = [Part("", "", (), root, root), *_steps(root.items.get("steps"), ("steps",), root, "")]
    for part in parts:
        around = (one for one in parts if part.path[: len(one.path)] == one.path)
        codes = {code for one in around for code in _accepted(one)}
        if part.type == "http.request" and part.has("error_if"):
            if "partial_refusal" in codes and not part.has("atomic"):
                editor.set(part, ("atomic",), value=True)
        elif part.type == "http.request" and "unchecked_response" in codes:
            editor.set(part, ("error_if",), "false")
        elif _RECORD_WRITES.fullmatch(part.type) and "value_not_stored" in codes:
            editor.set(part, ("check_values",), value=False)


def _keep_varying_results(editor: _Editor, root: YamlNode) -> None:
    """State `rows: each` on the queries that accepted `varying_result`."""
    parts = [Part("", "", (), root, root), *_steps(root.items.get("steps"), ("steps",), root, "")]
    accepting = [one.path for one in parts if "varying_result" in _accepted(one)]
    for part in parts:
        is_accepted = any(part.path[: len(path)] == path for path in accepting)
        is_stored = part.value("output", "into") or part.value("output", "property")
        if is_accepted and is_stored and _QUERIES.fullmatch(part.type) and not part.has("rows"):
            editor.set(part, ("rows",), "each")


def _keep_discarding_results(editor: _Editor, root: YamlNode) -> None:
    """State `output: keep` on the writes that accepted `ignored_output`."""
    parts = [Part("", "", (), root, root), *_steps(root.items.get("steps"), ("steps",), root, "")]
    accepting = [one.path for one in parts if "ignored_output" in _accepted(one)]
    for part in parts:
        is_accepted = any(part.path[: len(path)] == path for path in accepting)
        if is_accepted and "verify" not in part.path and not part.has("output", "item_results"):
            is_post = str(part.value("method")).upper() in ("POST", "PUT", "PATCH", "DELETE")
            if _WRITES.fullmatch(part.type) or (part.type == "http.request" and is_post):
                editor.set(part, ("output",), "keep")


def _keep_absent_parents(editor: _Editor, root: YamlNode) -> None:
    """State the choice of a replacement that accepted `skipped_replacement`."""
    parts = [Part("", "", (), root, root), *_steps(root.items.get("steps"), ("steps",), root, "")]
    accepting = [one.path for one in parts if "skipped_replacement" in _accepted(one)]
    sources: Iterable[str]
    for part in parts:
        if part.type == "sql.replace":
            # If one expression returns no rows for its document, `keep` would not clear them.
            is_plain = not part.has("children") and part.value("values") is None
            sources = process_settings.scalars(part.node.items.get("where")) if is_plain else ()
        elif _TABLE_WRITES.fullmatch(part.type) and part.value("mode") == "replace":
            sources = re.findall(r"\$\{(.*?)\}", str(part.value("table")))
        else:
            continue
        reads_rows = any(_FIELD_PATH.fullmatch(one.strip()) for one in sources)
        is_accepted = any(part.path[: len(path)] == path for path in accepting)
        if reads_rows and is_accepted and not part.has("if_empty"):
            editor.set(part, ("if_empty",), "keep")


def _migrate_accepted_warnings(editor: _Editor, root: YamlNode) -> None:
    """Delete the removed codes. Accepting `uncleared_field` stated that an update is partial."""
    parts = [Part("", "", (), root, root), *_steps(root.items.get("steps"), ("steps",), root, "")]
    keeping = [one.path for one in parts if "uncleared_field" in _accepted(one)]
    last_map, partial = None, dict[tuple[str | int, ...], Part]()
    for part in parts:
        is_keeping = any(part.path[: len(path)] == path for path in keeping)
        if part.type == "map":
            last_map = part
            partial |= {part.path: part} if part.path in keeping else {}
        elif is_keeping and _UPDATES.fullmatch(part.type):
            has_mapping = part.has("values") and part.type in _MAPPING_UPDATES
            if mapping := part if has_mapping else last_map:
                partial[mapping.path] = mapping
    for part in partial.values():
        if not part.has("partial"):
            editor.set(part, ("partial",), value=True)
    for part in parts:
        codes = _accepted(part)
        renamed = dict.fromkeys(_RENAMED_CODES.get(one, one) for one in codes)
        if _HELD_CODE in codes:
            where = part.name or "the top"
            editor.file.holds.append(Hold(f"`accept_warnings: [{_HELD_CODE}]` in {where}", ""))
        removed = removed_settings.WARNING_CODES.keys() - {_HELD_CODE}
        if (kept := [one for one in renamed if one not in removed]) != codes:
            editor.delete(part, "accept_warnings")
            if kept:
                editor.set(part, ("accept_warnings",), kept)


def _accepted(part: Part) -> list[str]:
    listed = part.node.items.get("accept_warnings")
    if listed is None:
        return []
    return [one.text for one in (listed.elements if listed.kind == "list" else [listed])]


def _migrate_setting(
    editor: _Editor,
    part: Part,
    setting: Setting,
    old_default: Value | None,
    urls: Mapping[str, Sequence[str]],
) -> None:
    keys = setting.name.split(".")
    written = part.value(*keys)
    value = written if written is not None else old_default if setting.applies(part) else None
    respell = setting.respelled.get(str(value))
    new = respell(part) if respell else value
    is_dropped = new is None or removed_settings.is_removed(part.node, keys[-1])
    may_fail = is_dropped and bool(setting.caution) and value in ("warn", "process")
    # A new error must not send a record down another path unnoticed.
    if (value in setting.held and setting.matters(part)) or (may_fail and part.hides_errors):
        line = f"`{setting.name}: {_as_text(value)}`"
        hold = Hold(f"{line} in {part.name}", part.connection if setting.is_postgresql else "")
        if hold.applies(urls):
            editor.file.holds.append(hold)
            if written is None and value is not None:
                editor.set(part, keys, value)
            return
    if may_fail:
        editor.note(part, setting.caution)
    if is_dropped:
        if setting.name in part.node.items:
            editor.delete(part, setting.name)
        elif written is not None:
            editor.delete(replace(part, path=(*part.path, *keys[:-1])), keys[-1])
    elif new is not None and new != written:
        editor.set(part, keys, new)


def _parts(root: YamlNode) -> Iterator[Part]:
    """Yield the trigger, each step at any depth, and the options."""
    if (trigger := root.items.get("trigger")) is not None:
        yield Part("trigger", process_settings.text(trigger, "type"), ("trigger",), trigger, root)
    steps = list(_steps(root.items.get("steps"), ("steps",), root, ""))
    yield from steps
    if trigger is None or process_settings.text(trigger, "type") != "called":
        options = root.items.get("options", YamlNode("map", 0, 0))
        yield Part("options", "options", ("options",), options, root)


def _steps(
    node: YamlNode | None, path: tuple[str | int, ...], root: YamlNode, connection: str
) -> Iterator[Part]:
    """Yield the steps in a step, a list of steps, or a map that holds them as `steps`."""
    if node is None:
        return
    for index, element in enumerate(node.elements):
        yield from _steps(element, (*path, index), root, connection)
    if type_ := process_settings.text(node, "type"):
        # The members of a transaction use its connection.
        connection = process_settings.text(node, "connection") or connection
        name = f"step {process_settings.text(node, 'id')}".strip()
        yield Part(name, type_, path, node, root, connection)
        if type_ not in process_settings.BLOCKS:
            names: Sequence[str] = ("verify", "undo")
        else:
            names = _PATH_FIELDS
            for label, one in node.items["paths"].items.items() if "paths" in node.items else ():
                yield from _steps(one, (*path, "paths", label), root, connection)
    else:
        names = ("steps",)
    for name in names:
        yield from _steps(node.items.get(name), (*path, name), root, connection)


def _migrate_connections(editor: _Editor, root: YamlNode, *, is_environment: bool) -> None:
    if is_environment:
        sites = root.items["sites"].items if "sites" in root.items else {}
        owners = {(): root} | {("sites", name): node for name, node in sites.items()}
        settings = {
            (*path, "connections", name): node
            for path, owner in owners.items()
            if "connections" in owner.items
            for name, node in owner.items["connections"].items.items()
        }
    else:
        editor.rename(Part("", "", (), root, root), "at_once", "concurrency")
        settings = {("options",): root.items["options"]} if "options" in root.items else {}
        settings[()] = root  # `auth` may also be a top-level field.
    for path, node in settings.items():
        for name, new in _CONNECTION_NAMES.items():
            editor.rename(Part(".".join(path), "", path, node, root), name, new)
        if (auth := node.items.get("auth")) is not None:
            inner = (*path, "auth")
            editor.rename(Part(".".join(inner), "", inner, auth, root), "written", "encoding")


def _as_text(value: Value | list[str] | None) -> str:
    return str(value).lower() if isinstance(value, bool) else str(value)
