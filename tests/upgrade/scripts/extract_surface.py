"""Print the public surface of the importable `molecule`. See `tests/upgrade/surface.py`."""

import ast
import contextlib
import importlib
import inspect
import io
import json
import pkgutil
import re
import sys
import tomllib
import typing
from collections.abc import Iterable, Iterator, Mapping
from functools import cache
from pathlib import Path
from types import ModuleType
from typing import Any, Final

import yaml
from google.protobuf.descriptor import Descriptor, EnumDescriptor
from prometheus_client import CollectorRegistry
from pydantic import AliasChoices, BaseModel

import molecule
from molecule.cli.main import app, main
from molecule.component import registry
from molecule.component.config import Config
from molecule.config import Limits, NodeConfig
from molecule.definition import package
from molecule.model.errors import MoleculeError

Items = Iterator[tuple[str, Iterable[str]]]

_ROOT: Final = Path(molecule.__file__).parents[1]
_CHART: Final = _ROOT / "helm/molecule"

PUBLIC_MODULES: Final = (
    "molecule",
    "molecule.client.errors",
    "molecule.client.results",
    "molecule.component.config",
    "molecule.component.contract",
    "molecule.component.registry",
    "molecule.component.spec",
    "molecule.component.triggering",
    "molecule.expression.expression",
    "molecule.expression.names",
    "molecule.model.document",
    "molecule.model.effect",
    "molecule.model.errors",
    "molecule.model.instants",
    "molecule.sdk",
    "molecule.sdk.batches",
    "molecule.sdk.connections",
    "molecule.sdk.drivers",
    "molecule.sdk.edi",
    "molecule.sdk.files",
    "molecule.sdk.http",
    "molecule.sdk.listeners",
    "molecule.sdk.messaging",
    "molecule.sdk.programs",
    "molecule.sdk.record_batches",
    "molecule.sdk.storage",
    "molecule.sdk.sync",
    "molecule.sdk.tables",
    "molecule.sdk.testing",
    "molecule.sdk.warehouses",
    "molecule.triggers.messages",
    "molecule.triggers.streams",
)
"""The import paths offered to programs and plug-ins. A release records those that it has."""

_RUNNABLE_MODULES: Final = (
    "molecule",
    "molecule.demo.target",
    "molecule.forkserver",
    "molecule.gateway",
    "molecule.node",
    "molecule.node.death_report",
    "molecule.nursery",
    "molecule.offline",
    "molecule.rehearsal",
    "molecule.serve",
    "molecule.worker",
)
"""A running supervisor starts these by name from whichever version is installed."""


@cache
def _all_modules() -> list[ModuleType]:
    modules = []
    for found in pkgutil.walk_packages(molecule.__path__, "molecule."):
        if not found.name.endswith(".__main__"):
            # Some drivers need an optional library. Anything lost this way shows up as missing.
            with contextlib.suppress(ImportError):
                modules.append(importlib.import_module(found.name))
    return modules


@cache
def _all_classes() -> set[type]:
    return {
        value
        for module in _all_modules()
        for value in vars(module).values()
        if inspect.isclass(value) and value.__module__ == module.__name__
    }


def schema_details(schema: Any, path: str = "") -> Iterator[str]:
    """Yield the fields, types, choices and references of a JSON Schema."""
    if not isinstance(schema, dict):
        return
    prefix = f"{path} " if path else ""
    if "$ref" in schema:
        yield f"{prefix}-> {schema['$ref'].rpartition('/')[2]}"
    types = schema.get("type", [])
    yield from (f"{prefix}<{name}>" for name in ([types] if isinstance(types, str) else types))
    choices = [schema["const"]] if "const" in schema else schema.get("enum", [])
    yield from (f"{prefix}= {choice}" for choice in choices)
    for name, child in schema.get("properties", {}).items():
        child_path = f"{path}.{name}" if path else name
        yield child_path
        yield from schema_details(child, child_path)
    yield from schema_details(schema.get("items"), f"{path}[]")
    yield from schema_details(schema.get("additionalProperties"), f"{path}.*")
    for keyword in ("anyOf", "oneOf", "allOf"):
        for alternative in schema.get(keyword, []):
            yield from schema_details(alternative, path)
    for keyword in ("then", "else"):
        yield from schema_details(schema.get(keyword), path)


def _input_schema(schema: Any) -> list[str]:
    """Leave out the types: a field that accepts more than before is still compatible."""
    return [detail for detail in schema_details(schema) if not detail.endswith(">")]


def _routes(openapi: dict[str, Any]) -> Items:
    for path, operations in openapi["paths"].items():
        for method, operation in operations.items():
            details = [f"operationId {operation['operationId']}"]
            for parameter in operation.get("parameters", []):
                name = f"{parameter['in']} {parameter['name']}"
                details += [name, *schema_details(parameter.get("schema"), name)]
            bodies = {f"response {code}": body for code, body in operation["responses"].items()}
            if "requestBody" in operation:
                bodies["request"] = operation["requestBody"]
            for name, body in bodies.items():
                details.append(name)
                for media_type, content in body.get("content", {}).items():
                    details += schema_details(content.get("schema"), f"{name} {media_type}")
            yield f"{method.upper()} {path}", details


def _api_schemas(openapi: dict[str, Any]) -> Items:
    for name, schema in openapi["components"]["schemas"].items():
        yield name, schema_details(schema)


def _mcp_tools(tools: list[dict[str, Any]]) -> Items:
    for tool in tools:
        yield tool["name"], _input_schema(tool["inputSchema"])


def _error_codes() -> Items:
    for cls in _all_classes():
        if issubclass(cls, MoleculeError):
            yield cls.code, [f"HTTP {cls.http}"]


def _catalog(*known_keys: str) -> Items:
    """Yield the keys of a table of codes, which is recognised by some of its keys."""
    for module in _all_modules():
        for value in vars(module).values():
            if isinstance(value, dict) and all(key in value for key in known_keys):
                yield from ((code, ()) for code in value)


def commands(command: Any, name: str) -> Items:
    """Yield a Cyclopts command and its subcommands, including hidden ones and aliases."""
    details = []
    if command.default_command is not None:
        for argument in command.assemble_argument_collection(
            default_parameter=app.default_parameter
        ):
            flags = [flag for flag in argument.names if flag.startswith("-")]
            if argument.index is not None:
                flags.append(f"argument {argument.index + 1}")
            details += flags
            details += [
                f"{flag} = {choice}" for flag in flags for choice in argument.get_choices() or ()
            ]
    yield name, details + [flag for flag in command if flag.startswith("-")]
    for subcommand in command:
        if not subcommand.startswith("-"):
            yield from commands(command[subcommand], f"{name} {subcommand}")


def _settings(model: type[BaseModel], prefix: str = "") -> Items:
    for name, field in model.model_fields.items():
        alias = field.validation_alias
        aliases = alias.choices if isinstance(alias, AliasChoices) else [alias or name]
        types = list(_flatten(field.annotation))
        for accepted in aliases:
            yield f"{prefix}{accepted}", [f"= {value}" for value in types if isinstance(value, str)]
            for nested in types:
                if inspect.isclass(nested) and issubclass(nested, BaseModel):
                    yield from _settings(nested, f"{prefix}{accepted}.")


def _flatten(annotation: Any) -> Iterator[Any]:
    yield annotation
    for argument in typing.get_args(annotation):
        yield from _flatten(argument)


def _environment_variables() -> Items:
    """Yield the variables named in the source. Every setting has a derived variable as well."""
    for path in (_ROOT / "molecule").rglob("*.py"):
        for name in re.findall(r'"(MOLECULE_[A-Z_]+)"', path.read_text(encoding="utf-8")):
            yield name, ()


def _metrics() -> Items:
    """Read the Prometheus registries, because `/metrics` shows labels only once they are used."""
    for cls in _all_classes():
        code = getattr(vars(cls).get("__init__"), "__code__", None)
        if code is None or "CollectorRegistry" not in code.co_names:
            continue
        arguments = {
            name: Limits() if parameter.annotation is Limits else ""
            for name, parameter in inspect.signature(cls).parameters.items()
            if parameter.default is parameter.empty
        }
        for value in vars(cls(**arguments)).values():
            if isinstance(value, CollectorRegistry):
                yield from _registered_metrics(value)


def _registered_metrics(metrics: Any) -> Items:
    for collector in metrics._collector_to_names:
        labels = collector._labelnames if hasattr(collector, "_labelnames") else collector.labels
        for family in collector.collect():
            suffix = {"counter": "_total", "info": "_info"}.get(family.type, "")
            names = family.samples[0].labels if family.type == "info" else labels
            yield family.name + suffix, [family.type, *(f"label {name}" for name in names)]


def _alerts() -> Items:
    for group in yaml.safe_load((_CHART / "files/rules.yaml").read_bytes())["groups"]:
        for rule in group["rules"]:
            labels = rule.get("labels", {})
            yield rule.get("alert") or rule["record"], [f"label {name}" for name in labels]


def _file_schemas() -> Items:
    for kind in ("processes", "tests"):
        with contextlib.redirect_stdout(io.TextIOWrapper(io.BytesIO())) as output:
            assert main(["process", "schema", "--of", kind]) == 0
            output.seek(0)
            schema = json.load(output)
        yield kind, _input_schema(schema)
        for name, definition in schema.get("definitions", {}).items():
            yield f"{kind} {name}", _input_schema(definition)


def components() -> Items:
    """Yield the fields and choices of every built-in component."""
    for component in registry.discover(extensions=False).components():
        details = []
        for current_name, field in component.spec.fields.items():
            # Only the fields of release 0.8.0 have former names.
            choices = (*field.choices, *dict(getattr(field, "former_choices", ())))
            for name in filter(None, (current_name, getattr(field, "former_name", ""))):
                details += [name, *(f"{name} = {choice}" for choice in choices)]
                details += [] if field.required else [f"{name} is optional"]
        yield f"{component.kind} {component.type}", details


def sample_fields(sample: Path) -> Items:
    """Yield the fields in the sample repository, except on lines that the parser rejects."""
    files = {
        path.relative_to(sample).as_posix(): path.read_bytes() for path in sample.rglob("*.yaml")
    }
    findings = package.build(files, "sample", registry.discover(extensions=False)).findings
    rejected = {(finding.file, finding.line) for finding in findings}
    for name, content in files.items():
        keys = _yaml_keys(yaml.compose(content, yaml.SafeLoader), "")
        yield name, [path for path, line in keys if (name, line) not in rejected]


def _yaml_keys(node: yaml.Node | None, path: str) -> Iterator[tuple[str, int]]:
    if isinstance(node, yaml.MappingNode):
        for key, value in node.value:
            child = f"{path}.{key.value}" if path else key.value
            yield child, key.start_mark.line + 1
            yield from _yaml_keys(value, child)
    elif isinstance(node, yaml.SequenceNode):
        for item in node.value:
            yield from _yaml_keys(item, f"{path}[]")


def _helm_values() -> Items:
    schema = json.loads((_CHART / "values.schema.json").read_bytes())
    for name, value in {**schema["properties"], **schema.get("definitions", {})}.items():
        yield name, _input_schema(value)


def _entry_points() -> Items:
    project = tomllib.loads((_ROOT / "pyproject.toml").read_text(encoding="utf-8"))["project"]
    yield f"distribution {project['name']}", ()
    yield f"group {registry.ENTRY_POINT_GROUP}", ()
    yield from ((f"script {name}", [target]) for name, target in project["scripts"].items())
    yield from ((f"extra {name}", ()) for name in project["optional-dependencies"])
    for name in _RUNNABLE_MODULES:
        path = _ROOT.joinpath(*name.split("."))
        module = path.with_suffix(".py")
        has_guard = module.is_file() and '__name__ == "__main__"' in module.read_text("utf-8")
        if has_guard or (path / "__main__.py").is_file():
            yield f"python -m {name}", ()


def _protobuf() -> Items:
    for module in _all_modules():
        if module.__name__.endswith("_pb2"):
            file = module.DESCRIPTOR
            for top in (*file.message_types_by_name.values(), *file.enum_types_by_name.values()):
                yield from _protobuf_type(top)
            for service in file.services_by_name.values():
                yield (
                    service.full_name,
                    [
                        f"{method.name}({method.input_type.name}) -> {method.output_type.name}"
                        for method in service.methods
                    ],
                )


def _protobuf_type(descriptor: Descriptor | EnumDescriptor | Any) -> Items:
    if isinstance(descriptor, EnumDescriptor):
        yield descriptor.full_name, [f"{one.name} = {one.number}" for one in descriptor.values]
        return
    details = []
    for field in descriptor.fields:
        named_type = field.message_type or field.enum_type
        kind = named_type.name if named_type else f"type {field.type}"
        repeated = "repeated " if field.is_repeated else ""
        details.append(f"{field.name} = {field.number} ({repeated}{kind})")
    yield descriptor.full_name, details
    for nested in (*descriptor.nested_types, *descriptor.enum_types):
        yield from _protobuf_type(nested)


def python_api(*, include_imports: bool) -> Items:
    paths = {name: _ROOT.joinpath(*name.split(".")) for name in PUBLIC_MODULES}
    modules = [
        importlib.import_module(name)
        for name, path in paths.items()
        if path.is_dir() or path.with_suffix(".py").is_file()
    ]
    for module in modules:
        omitted = () if include_imports else experimental_names(module, modules)
        yield from module_api(module, include_imports=include_imports, omitted=omitted)
    # Plug-ins use the objects that `Config` returns without ever importing their classes.
    for name, method in inspect.getmembers(Config, inspect.isfunction):
        for returned in _flatten(inspect.signature(method).return_annotation):
            if inspect.isclass(returned) and returned.__module__.startswith("molecule."):
                for item, details in _class_api(f"{Config.__name__}.{name}()", returned):
                    yield f"molecule.component.config:{item}", details


def experimental_names(module: ModuleType, modules: list[ModuleType]) -> set[str]:
    """Return the module's names that any of the modules lists in `EXPERIMENTAL`.

    The module that defines an experimental name of the SDK can be public too.
    """
    return {
        name
        for marking in modules
        for name in getattr(marking, "EXPERIMENTAL", ())
        if hasattr(module, name) and getattr(module, name) is getattr(marking, name)
    }


def module_api(module: ModuleType, *, include_imports: bool, omitted: Iterable[str] = ()) -> Items:
    """Yield a module's public names, the members of its classes and all parameters."""
    names = set(getattr(module, "__all__", ()))
    names.update(vars(module) if include_imports else _defined_names(module))
    for name in names - {"EXPERIMENTAL", *omitted}:
        if not name.startswith("_") and hasattr(module, name):
            value, item = getattr(module, name), f"{module.__name__}:{name}"
            yield item, _parameters(value)
            if inspect.isclass(value):
                yield from _class_api(item, value)


def _defined_names(module: ModuleType) -> Iterator[str]:
    for statement in ast.parse(inspect.getsource(module)).body:
        match statement:
            case ast.FunctionDef(name) | ast.AsyncFunctionDef(name) | ast.ClassDef(name):
                yield name
            case ast.AnnAssign(ast.Name(name)) | ast.Assign([ast.Name(name)]):
                yield name


def _class_api(item: str, cls: type) -> Items:
    package_name = cls.__module__.partition(".")[0]
    if package_name in sys.stdlib_module_names:
        return
    members: set[str] = set()
    for base in cls.__mro__:
        if base.__module__.partition(".")[0] == package_name:
            members.update(vars(base), inspect.get_annotations(base))
            constructor: Any = vars(base).get("__init__")
            # Generated constructors have no source; their fields are annotated instead.
            with contextlib.suppress(OSError, TypeError):
                members.update(
                    re.findall(r"self\.(\w+)(?::.*)? = ", inspect.getsource(constructor))
                )
    members = {name for name in members if not name.startswith("_")}
    yield item, [f".{name}" for name in members]
    if issubclass(cls, MoleculeError):
        bases = [base for base in cls.__mro__[1:] if issubclass(base, MoleculeError)]
        yield item, [f"is caught as {base.code}" for base in bases]
    for name in members:
        if parameters := _parameters(getattr(cls, name, None)):
            yield f"{item}.{name}", parameters


def _parameters(value: Any) -> list[str]:
    """Describe each way to pass each parameter: by name, by position or not at all."""
    if inspect.isclass(value):
        value = value.__init__ if inspect.isfunction(value.__init__) else value.__new__
    if not (inspect.isfunction(value) or inspect.ismethod(value)):
        return []
    if not (value.__module__ or "").startswith(("molecule", "namedtuple_", "tests")):
        return []
    parameters = inspect.signature(value).parameters.values()
    details = ["is async"] if inspect.iscoroutinefunction(value) else []
    named = [parameter for parameter in parameters if parameter.name not in {"self", "cls", "_cls"}]
    for position, parameter in enumerate(named, 1):
        if parameter.kind is parameter.VAR_POSITIONAL:
            details.append("*args")
        elif parameter.kind is parameter.VAR_KEYWORD:
            details.append("**kwargs")
        else:
            details.append(f"{parameter.name}=")
            if parameter.kind is not parameter.KEYWORD_ONLY:
                details.append(f"{parameter.name} is argument {position}")
            if parameter.default is not parameter.empty:
                details.append(f"{parameter.name} is optional")
    return details


def collect(items: Items) -> dict[str, list[str]]:
    """Merge the details of items that have the same name."""
    merged: dict[str, set[str]] = {}
    for name, details in items:
        merged.setdefault(name, set()).update(details)
    return {name: sorted(details) for name, details in merged.items()}


def _extract(request: Mapping[str, Any]) -> dict[str, dict[str, list[str]]]:
    categories = {
        "route": _routes(request["openapi"]),
        "API schema": _api_schemas(request["openapi"]),
        "MCP tool": _mcp_tools(request["mcp_tools"]),
        "API error code": _error_codes(),
        "execution error code": _catalog("transient.definite", "await_timeout"),
        "reason code": _catalog("slow_start", "less_preferred"),
        "command": commands(app, "molecule"),
        "setting": _settings(NodeConfig),
        "environment variable": _environment_variables(),
        "metric": _metrics(),
        "alert": _alerts(),
        "file schema": _file_schemas(),
        "component": components(),
        "sample file": sample_fields(Path(request["sample"])),
        "Helm value": _helm_values(),
        "entry point": _entry_points(),
        "protobuf": _protobuf(),
        "Python": python_api(include_imports=request["include_imports"]),
    }
    collected = {name: collect(items) for name, items in categories.items()}
    return {name: items for name, items in collected.items() if items}


if __name__ == "__main__":
    sys.stdout.write(json.dumps(_extract(json.load(sys.stdin))))
