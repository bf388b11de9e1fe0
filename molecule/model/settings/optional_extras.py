"""List the package's optional extras, their modules and the process features that need them.

`keywords` are values of `type`, `connector` or `format` in process files. A keyword matches a whole
value or the part before its first dot.
"""

from collections.abc import Callable, Iterable, Mapping
from typing import Final, NamedTuple

from molecule.model.settings.declared_components import CONNECTOR_EXTRAS, EXTRA_MODULES


class Extra(NamedTuple):
    """One optional extra of `molecule-runtime`."""

    modules: tuple[str, ...]
    keywords: tuple[str, ...] = ()


CORE_EXTRAS: Final[Mapping[str, Extra]] = {
    "script": Extra(("pydantic_monty",)),
    "javascript": Extra(("quickjs",)),
    "transform": Extra(("duckdb",), ("sql.transform",)),
    "xslt": Extra(("saxonche",), ("xml.transform",)),
    "parquet": Extra(("duckdb", "fsspec", "pyarrow"), ("parquet",)),
    "avro": Extra(("fastavro",), ("avro",)),
    "protobuf": Extra(("grpc_tools",), ("protobuf",)),
    "ldap": Extra(("sansldap",)),
    "telemetry": Extra(("opentelemetry",)),
}
"""The extras that belong to no connector. A connector declares its extra in its spec."""


def _with_connectors(name: str, extra: Extra) -> Extra:
    connectors = (connector for connector, needed in CONNECTOR_EXTRAS.items() if needed == name)
    return Extra(extra.modules, (*extra.keywords, *connectors))


EXTRAS: Final[Mapping[str, Extra]] = {
    **{name: _with_connectors(name, extra) for name, extra in CORE_EXTRAS.items()},
    **{name: _with_connectors(name, Extra(modules)) for name, modules in EXTRA_MODULES.items()},
}


def missing_extras(has_module: Callable[[str], bool]) -> list[str]:
    """Return the extras for which at least one module is not installed."""
    return [name for name, extra in EXTRAS.items() if not all(map(has_module, extra.modules))]


def required_extras(keywords: Iterable[str]) -> set[str]:
    """Return the extras required by process files that use `keywords`."""
    used = {part for word in keywords for part in (word, word.partition(".")[0])}
    return {name for name, extra in EXTRAS.items() if used.intersection(extra.keywords)}


def install_hint(*extras: str) -> str:
    """Tell an operator how to install extras or, without any, the libraries of every install.

    The hint names no package, because pip would look for it on PyPI, where it is not published.
    """
    if not extras:
        return "install Molecule again with its dependencies"
    named = "these extras" if extras[1:] else f"the `{extras[0]}` extra"
    return (
        f"install Molecule again with {named}, from the same wheel, git URL or "
        f"checkout, for example `pip install 'PATH[{','.join(extras)}]'`"
    )
