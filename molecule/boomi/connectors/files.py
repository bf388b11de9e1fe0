"""Translate the Disk, SFTP and FTP connectors, in their legacy and v2 forms.

Invariant: a file is deleted or moved only by a step after the one that reads it. The engine commits
what it has read before any effect, so the content survives the loss of the node.
"""

import re
from dataclasses import dataclass, replace
from typing import Final

from molecule.boomi import function_files
from molecule.boomi.connectors import file_filters
from molecule.boomi.connectors.binary_content import wants_bytes
from molecule.boomi.connectors.call import (
    EMPTY,
    STEP_HINT,
    Call,
    Result,
    constant,
    ignore,
    set_step,
    text,
    user_of,
)
from molecule.boomi.connectors.connection_model import (
    CONNECTION_HINT,
    FILL_IN,
    UNKNOWN_PATH,
    Connection,
    host,
    number_or,
    password_name,
)
from molecule.boomi.export_reader import Component
from molecule.boomi.jsonata_text import field_name, quote
from molecule.boomi.translation import (
    Items,
    Step,
    UntranslatableError,
    generic_fields,
    is_set,
    refuse_other_options,
)

_IF_EXISTS: Final = {
    **dict.fromkeys(("over", "actionputoverwrite", "OVERWRITE"), "replace"),
    **dict.fromkeys(("unique", "actionputrename", "FORCE_UNIQUE_NAMES"), "rename"),
    **dict.fromkeys(("abort", "actionputerror", "ERROR"), "fail"),
    **dict.fromkeys(("append", "actionputappend", "APPEND"), "append"),
}
_FILES_MAX: Final = 10_000
_GENERATED_NAME: Final = '$millis() & ".dat"'
_BELOW_ROOT: Final = r"""/* A POSIX or Windows path, relative to the root of a connection. */
function($path) {
  $join([$split($replace($path, /^([A-Za-z]):/, "$1"), /[\\\/]/)[$ != "" and $ != "."]], "/")
}
"""
_SERVER_FOLDER: Final = """/* The absolute path of a folder on a file server. */
function($folder, $login_folder) {
  $substring($folder, 0, 1) = "/"
    ? $folder
    : $require($login_folder, "set the server's login folder in the environment") & "/" & $folder
}
"""


def connection(component: Component, name: str) -> Connection:
    body, fields = component.body, generic_fields(component.body)
    if component.subtype.startswith("disk"):
        fields.get("pollingInterval")
        directory = _directory_of(component)
        if re.match(r"/(?!/)", directory):
            return Connection("file", {"root": directory}, notes=["mount the folder on every node"])
        note = f"`root` stands for {directory or 'the directory'}, and must be on every node"
        return Connection("file", {"root": UNKNOWN_PATH}, notes=[note])
    if is_set(fields.get("proxyEnable")) or body.find(".//*[@proxyEnabled='true']") is not None:
        raise UntranslatableError("the connection uses a proxy", CONNECTION_HINT)
    fields.get("proxyType")
    for proxy in body.iter("ProxySettings"):
        ignore(proxy, "type")
    result = Connection("ftp" if component.subtype == "ftp" else "sftp", {})
    settings = result.settings
    settings["host"] = host(fields.get("host") or body.get("host"))
    if port := number_or(fields.get("port") or body.get("port"), 0):
        settings["port"] = port
    settings["user"] = fields.get("username") or user_of(body) or FILL_IN
    uses_key = "key" in fields.get("authType", "").lower() or any(
        is_set(options.get("sshkeyauth")) for options in body.iter("SSHOptions")
    )
    settings |= {"key": name} if uses_key else {"password": password_name(name)}
    if directory := _directory_of(component):
        settings["root"] = directory
    if result.connector == "sftp":
        entries = [options.get("knownHostEntry") for options in body.iter("SSHOptions")]
        entry = fields.get("hostEntry") or next(filter(None, entries), "")
        settings["known_hosts"] = entry or UNKNOWN_PATH
        result.notes.append("`known_hosts` takes the output of `ssh-keyscan`")
    elif any(element.get("sslmode") == "implicit" for element in body.iter()):
        raise UntranslatableError("the connection uses implicit TLS", CONNECTION_HINT)
    else:
        result.notes.append("TLS is required unless you set `tls: off`")
    return result


def operation(call: Call) -> Result:
    if call.options.tag.endswith("GetAction"):
        return _legacy_get(call)
    if call.options.tag.endswith("SendAction"):
        return _legacy_send(call)
    translators = {
        "CREATE": _create,
        "UPSERT": _create,
        "GET": _get,
        "QUERY": _query,
        "LIST": _query,
        "DELETE": _delete,
    }
    if call.verb not in translators:
        raise UntranslatableError(
            f"the operation {call.verb} has no translation",
            "use the `file.watch` or `sftp.watch` trigger, which outputs content instead of events",
        )
    return translators[call.verb](call)


@dataclass(frozen=True, slots=True)
class _Folder:
    """A directory of Boomi, as a path below the root of a connection."""

    connector: str
    connection: str
    directory: str
    """An expression for the directory as Boomi names it."""
    path: str = EMPTY
    normalizer: str = ""
    """The function that makes `path` relative, if it is known only at run time."""

    def step(self, operation: str, **fields: object) -> Step:
        return {"type": f"{self.connector}.{operation}", "connection": self.connection, **fields}

    def template(self, name: str = "") -> str:
        """Return a template for the folder, or for the file whose name is an expression."""
        parts = [part for part in (self.path, name) if part not in {"", EMPTY}]
        parts[1:1] = ['"/"'] if len(parts) > 1 else []
        return text(f"{self.normalizer}({' & '.join(parts)})") if self.normalizer else text(*parts)


def _directory_of(component: Component) -> str:
    fields = generic_fields(component.body)
    directory = fields.get("directory") or fields.get("remoteDirectory")
    return directory or component.body.get("directory") or ""


def _folders(call: Call, *directories: str) -> list[_Folder]:
    """Place directories, which are expressions, below the root of one connection."""
    base = connection(call.component, call.name)
    fixed = [value for value in map(constant, directories) if value is not None]
    if directories == (quote(_directory_of(call.component)),):
        return [_Folder(base.connector, call.connect(base), directories[0])]
    starts = {value.startswith("/") for value in fixed}
    if base.connector != "file" and len(fixed) == len(directories) and len(starts) == 1:
        name = call.connect(base, root="/") if starts == {True} else call.connect(base)
        return [_Folder(base.connector, name, quote(each), _relative(each)) for each in fixed]
    paths = list(directories)
    if base.connector == "file":
        note = (
            "a process chooses the directory, so `root` stands for the whole file system: "
            "/a/b and a/b are ROOT/a/b, and C:\\a is ROOT/C/a"
        )
        name = call.connect(replace(base, notes=[note]), root=f"{UNKNOWN_PATH}/file-system")
    else:
        name, value = call.connect(base, root="/"), f"{call.name}_login_folder".replace("-", "_")
        call.translation.environment_values.setdefault(value, None)
        absolute = function_files.define(call.translation, "server_folder", _SERVER_FOLDER)
        paths = [f"{absolute}({path}, $environment.values.{field_name(value)})" for path in paths]
    normalizer = function_files.define(call.translation, "below_root", _BELOW_ROOT)
    return [
        _Folder(base.connector, name, directory, path, normalizer)
        for directory, path in zip(directories, paths, strict=True)
    ]


def _relative(directory: str) -> str:
    parts = [part for part in directory.split("/") if part not in {"", "."}]
    if ".." in parts:
        raise UntranslatableError("the directory contains `..`", "use its absolute path in Boomi")
    return quote("/".join(parts))


def _directory(call: Call) -> str:
    default = call.options.get("remoteDirectory") or _directory_of(call.component)
    overrides = (call.setting(name, default) for name in ("remoteDirectory", "directory"))
    return next((each for each in overrides if constant(each) is None), quote(default))


def _legacy_action(call: Call, default: str) -> str:
    if call.options.get("transferType") == "ascii":
        call.values.review("FTP transfers are binary", "check whether line ends must be converted")
    return call.options.get("sftpaction") or call.options.get("ftpaction") or default


def _legacy_get(call: Call) -> Result:
    options = call.options
    refuse_other_options(
        options.attrib,
        "sftpaction ftpaction transferType remoteDirectory moveToDirectory moveToForceOverride "
        "fileToMove fileFilter filterMatchType maxFileCount deleteAfterRead failOnDeleteError",
    )
    deletes = is_set(options.get("deleteAfterRead"))
    action = _legacy_action(call, "actiongetdelete" if deletes else "actionget")
    archive = call.setting("moveToDirectory", options.get("moveToDirectory", ""))
    moves = action == "actiongetmove" and archive != EMPTY
    if action not in {"actionget", "actiongetdelete", "actiongetmove"}:
        raise UntranslatableError(f"the action {action} has no translation", STEP_HINT)
    folder, *archives = _folders(call, _directory(call), *([archive] if moves else []))
    if call.setting("filename") != EMPTY:
        call.values.review("the File Name property does not select files", "check the `pattern`")
    items: Items = []
    if not call.parameters and not call.values.state.is_single:
        # Without parameters, Boomi reads the folder once for all documents.
        items.append({"id": "once", "type": "distinct", "key": f'"/" & {folder.directory}'})
    pattern = quote(options.get("fileFilter") or options.get("fileToMove") or "")
    for key, item in list(call.parameters.items()):
        if re.search(r"filter|file.?name", item.get("elementToSetName", ""), re.IGNORECASE):
            pattern = call.parameter(key)
    limit = number_or(options.get("maxFileCount"), 0)
    selection = file_filters.by_name(options.get("filterMatchType", "wildcard"), pattern, limit)
    kept, source, last = {}, "${$properties.source_file.path}", []
    if action == "actiongetdelete":
        last = [folder.step("delete", path=source, stamp="${$properties.source_file.stamp}")]
    elif moves:
        to = archives[0].template("$properties.source_file.name")
        last = [folder.step("move", path=source, to=to)]
        if is_set(options.get("moveToForceOverride")):
            last[0]["if_exists"] = "replace"
    if last:
        kept = {"source_file": "$"}
    items += _list(folder, selection) + set_step(kept | _track(call, folder, "name"))
    return Result([*items, _read(call, folder, "${path}"), *last])


def _legacy_send(call: Call) -> Result:
    options = call.options
    refuse_other_options(
        options.attrib,
        "sftpaction ftpaction transferType remoteDirectory moveToDirectory moveToForceOverride "
        "writeOption createDirectory",
    )
    ignore(options, "createDirectory")
    mode = _legacy_action(call, options.get("writeOption", "unique"))
    directory = _directory(call)
    final = call.setting("moveToDirectory", options.get("moveToDirectory", ""))
    if final != EMPTY:
        # Every write is staged under a hidden name, so it can go to its final folder directly.
        if constant(final) is None or _IF_EXISTS.get(mode) == "append":
            raise UntranslatableError("the file moves after an append or by a property", STEP_HINT)
        directory, mode = final, "over" if is_set(options.get("moveToForceOverride")) else "abort"
    name = call.setting("filename")
    if name == EMPTY:
        name, mode = _GENERATED_NAME, "unique"
    elif _IF_EXISTS.get(mode) == "rename":
        name = f"$or_default({name}, {_GENERATED_NAME})"
    write = _write(_folders(call, directory)[0], name, mode)
    return Result([write], call.values.state.parsed, keeps_count=True)


def _create(call: Call) -> Result:
    fields = call.fields
    refuse_other_options(
        fields,
        "createDir includeAll includeAllMetadata append actionIfFileExists stagingDirectory "
        "tempExtension tempFileName",
    )
    fields.get("createDir")
    mode = fields.get("actionIfFileExists", "FORCE_UNIQUE_NAMES")
    if call.verb == "UPSERT":
        mode = "APPEND" if is_set(fields.get("append")) else "OVERWRITE"
    if (name := call.setting("fileName")) == EMPTY:
        raise UntranslatableError("no earlier shape sets the File Name property", STEP_HINT)
    (folder,) = _folders(call, _directory(call))
    write = _write(folder, name, mode)
    if is_set(fields.get("includeAll")) or folder.connector != "file" or not call.is_output_used:
        return Result([write, *call.no_response()], keeps_count=True)
    if not call.options.get("responseProfileType"):
        call.values.review(
            "the operation declares no response, so the written document is passed on",
            "add a `map` if the following shapes expect the file's name and directory",
        )
        return Result([write], call.values.state.parsed, keeps_count=True)
    if write.get("if_exists") == "rename":
        write["output"], name = "replace", '$split($require(path, "the name is lost"), "/")[-1]'
    response = {"fileName": name, "directory": folder.directory}
    step = {"id": "response", "type": "map", "to": response}
    return Result([write, step], parsed=True, keeps_count=True)


def _write(folder: _Folder, name: str, mode: str) -> Step:
    if_exists = _IF_EXISTS.get(mode)
    if if_exists is None or (if_exists == "append" and folder.connector != "file"):
        raise UntranslatableError(
            f"the write mode {mode} has no translation",
            "`combine` the documents, and write one file for each execution",
        )
    if folder.normalizer and _GENERATED_NAME not in name:
        # Without a name, the path would be that of the folder.
        name = f'$require($text_field({name}), "the file has no name")'
    step = folder.step("write", path=folder.template(name), format="auto")
    if if_exists == "replace":
        return step | {"on_same_path": "overwrite"}
    return step | {"if_exists": if_exists}


def _get(call: Call) -> Result:
    refuse_other_options(call.fields, "deleteAfter failDeleteAfter")
    call.fields.get("failDeleteAfter")
    call.setting("fileName")  # Only writes use it.
    (folder,) = _folders(call, _directory(call))
    name = call.parameter(next(iter(call.parameters), "ID"))
    if not is_set(call.fields.get("deleteAfter")):
        read = _read(call, folder, folder.template(name))
        return Result([*set_step(_track(call, folder, name)), read], keeps_count=True)
    path = folder.template("$properties.source_name")
    items = set_step({"source_name": name} | _track(call, folder, name))
    # A repeated deletion could remove a new file of the same name.
    delete = folder.step("delete", path=path, effect="once")
    return Result([*items, _read(call, folder, path), delete], keeps_count=True)


def _query(call: Call) -> Result:
    refuse_other_options(call.fields, "count")
    call.setting("fileName")  # Only writes use it.
    (folder,) = _folders(call, _directory(call))
    items = _list(folder, file_filters.of_query(call, number_or(call.fields.get("count"), 0)))
    items += set_step(_track(call, folder, "name"))
    if call.verb == "QUERY":
        return Result([*items, _read(call, folder, "${path}")])
    if any("createdDate" in name for name in call.read_names - {"createdDate"}):
        raise UntranslatableError("the process reads the creation time of files", STEP_HINT)
    call.values.review(
        "the list has no folders, hidden files or creation times", "check that none is needed"
    )
    entry = {
        "fileName": "name",
        "directory": folder.directory,
        "modifiedDate": "$instant(modified)",
        "fileSize": "size",
        "isDirectory": "false",
    }
    return Result([*items, {"id": "entries", "type": "map", "to": entry}], parsed=True)


def _delete(call: Call) -> Result:
    refuse_other_options(call.fields, "")
    call.setting("fileName")  # Only writes use it.
    (folder,) = _folders(call, _directory(call))
    items: Items = []
    if call.parameters:
        name = call.parameter(next(iter(call.parameters)))
    else:
        name, items = "_", [{"type": "split", "format": "xml", "layout": {"record": "id"}}]
    call.values.review("a missing file is not an error", "check whether the process expects one")
    delete = folder.step("delete", path=folder.template(name), effect="once")
    return Result([*items, delete, *call.no_output()])


def _list(folder: _Folder, selection: file_filters.Selection) -> Items:
    step = folder.step("list", **({"path": path} if (path := folder.template()) else {}))
    if selection.pattern != file_filters.ANY_NAME:
        step["pattern"] = text(selection.pattern)
    step["files_max"] = _FILES_MAX
    files = "$"
    if selection.condition:
        files = f"$filter($, function($file) {{ {selection.condition} }})"
    if selection.limit:
        files = f"$filter({files}, function($file, $index) {{ $index < {selection.limit} }})"
    if files == "$":
        return [step]
    select = {"id": "select", "type": "split", "path": files}
    return [*set_step(selection.operands), step | {"rows": "all"}, select]


def _read(call: Call, folder: _Folder, path: str) -> Step:
    is_binary = wants_bytes(call.values, call.action)
    return folder.step("read", path=path, format="bytes" if is_binary else "text")


def _track(call: Call, folder: _Folder, name: str) -> dict[str, str]:
    names = dict.fromkeys(("filename", "fileName"), name)
    return call.track(names | dict.fromkeys(("directory", "remoteDirectory"), folder.directory))
