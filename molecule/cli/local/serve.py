"""The `molecule serve` command: validate a node's configuration, then become its supervisor."""

import json
import os
from collections.abc import Mapping
from pathlib import Path
from typing import Annotated, Any, Final

from cyclopts import Parameter
from pydantic import ValidationError

from molecule.cli.client import output
from molecule.cli.client.failures import ExitCode, Failure
from molecule.config import Limits, NodeConfig
from molecule.definition.syntax import safe_yaml
from molecule.definition.syntax.findings import Findings, did_you_mean
from molecule.migrations import node_settings
from molecule.model.errors import InvalidConfig
from molecule.model.settings.audit_settings import STREAM_FILE_SETTINGS
from molecule.model.settings.backup_settings import BackupSettings
from molecule.model.settings.oidc_settings import OidcSettings
from molecule.model.settings.vault_settings import FILE_SETTINGS
from molecule.supervisor import node_supervisor as supervisor

FILE_VARIABLE: Final = "MOLECULE_CONFIG_FILE"
"""Variable with the path of the configuration file, which the node quotes in its hints."""
_PATHS: Final = ("data", "admin_token_file")
_TLS: Final = ("tls", "http_tls")
_FILE: Final = "file:"

ClusterExists = Annotated[
    bool,
    Parameter(
        help="Never create a cluster. With an empty data directory, a voter joins its peers.",
        env_var="MOLECULE_CLUSTER_EXISTS",
        negative="",
    ),
]


def serve(
    *,
    config: Annotated[
        Path,
        Parameter(
            help=(
                "The node's YAML configuration file. MOLECULE_* environment variables override "
                "its fields."
            )
        ),
    ],
    recovery: Annotated[
        bool,
        Parameter(
            help=(
                "Serve a stopped node's data read-only, to this machine only. The node does "
                "not vote or run work, and needs no valid certificate."
            ),
        ),
    ] = False,
    cluster_exists: ClusterExists = False,
) -> None:
    """Run one node in the foreground until it is stopped."""
    settings = load_config(config, dict(os.environ))
    if cluster_exists:
        settings = without_founding(settings)
    os.environ[FILE_VARIABLE] = str(config.resolve())
    os.environ.pop(supervisor.RECOVERY_VARIABLE, None)
    if recovery:
        from molecule.cli.local.recovery_mode import prepare_recovery

        settings, context = prepare_recovery(settings)
        os.environ[supervisor.RECOVERY_VARIABLE] = "1"
        output.print_status(
            f"serving read-only at https://{settings.http}; to query it, run for example:"
        )
        output.print_status(f"molecule execution list --context {context}")
    supervisor.run(settings.model_dump_json())


def without_founding(config: NodeConfig) -> NodeConfig:
    """Turn a founding voter into a joining one, unless its data directory is a founder's."""
    if config.join or config.role != "voter":
        return config
    try:
        identity = json.loads((Path(config.data) / "identity.json").read_bytes())
        is_founder, is_joiner = bool(identity["births"]), config.id not in identity["voters"]
    except FileNotFoundError:
        is_founder = is_joiner = False
    except OSError, ValueError, KeyError, TypeError:
        return config  # The node refuses the directory, and explains why.
    others = tuple(peer for peer in config.peers if peer.id != config.id)
    if is_founder or (is_joiner and not others):
        return config
    if not others:
        raise Failure(
            f"{config.id} has lost its data, and has no peer from which to copy it",
            why=f"the cluster already exists, but {config.data} holds no member's data",
            hint="bring back the volume, or restore a backup into a new installation",
        )
    return config.model_copy(update={"join": True, "peers": others})


def load_config(path: Path, environ: dict[str, str]) -> NodeConfig:
    """Load and validate a node configuration, resolving paths against the file's folder."""
    try:
        settings = parse_file(path)
        checked = node_config(settings, environ, source=str(path))
    except InvalidConfig as error:
        raise Failure(
            f"cannot load the configuration {path}",
            why=error.message,
            hint="fix the file, or the MOLECULE_* variable that overrides the setting",
            code=ExitCode.WRONG_USAGE,
        ) from None
    return _resolve_paths(checked, path.resolve().parent)


def node_config(
    settings: Mapping[str, object], environ: Mapping[str, str], *, source: str
) -> NodeConfig:
    """Build a node configuration from parsed settings and `MOLECULE_<FIELD>` overrides.

    Nested fields use two underscores: `MOLECULE_TIMING__LEASE_MS=5000`. Raises one `InvalidConfig`
    that lists every invalid field, with the variable or the file that set it.
    """
    merged: dict[str, object] = dict(settings)
    variables: dict[tuple[str, ...], str] = {}
    for variable, text in sorted(environ.items()):
        if not variable.startswith("MOLECULE_"):
            continue
        path = variable.removeprefix("MOLECULE_").lower().split("__")
        if path[0] not in NodeConfig.model_fields:
            continue
        _set_at(merged, path, text)
        variables[tuple(path)] = variable
    try:
        return NodeConfig.model_validate(merged)
    except ValidationError as error:
        problems = []
        for problem in error.errors():
            at = tuple(map(str, problem["loc"]))
            origins = (name for path, name in variables.items() if at[: len(path)] == path)
            field = ".".join(at) or "settings"
            is_unknown = problem["type"] == "extra_forbidden"
            message = _unknown_setting(at) if is_unknown else problem["msg"]
            problems.append(f"{next(origins, source)}: {field}: {message}")
        raise InvalidConfig("\n".join(problems), source=source) from None


def _unknown_setting(path: tuple[str, ...]) -> str:
    known = {(): NodeConfig.model_fields, ("limits",): Limits.model_fields}.get(path[:-1], ())
    if path[:-1] == ("limits",) and (name := node_settings.RENAMED_LIMITS.get(path[-1])):
        return f"unknown setting; rename it to {name}"
    hint = did_you_mean(path[-1], known, or_all=False)
    return f"unknown setting; {hint or 'check its name in docs/reference/configuration.md'}"


def _set_at(settings: dict[str, object], path: list[str], text: str) -> None:
    for part in path[:-1]:
        inner = settings.get(part)
        copy = dict(inner) if isinstance(inner, Mapping) else {}
        settings[part] = copy
        settings = copy
    settings[path[-1]] = text


def parse_file(path: Path) -> dict[str, Any]:
    try:
        content = path.read_bytes()
    except OSError as error:
        raise InvalidConfig(f"{path}: {error.strerror or error}") from None
    limits = Limits()
    findings = Findings(str(path), limit=limits.findings_max)
    node = safe_yaml.load(content, findings, limits)
    if findings.errors:
        raise InvalidConfig("\n".join(str(finding) for finding in findings.in_order()))
    settings = node.plain() if node is not None else {}
    if not isinstance(settings, dict):
        raise InvalidConfig(f"{path}:1:1 must be a mapping of settings")
    return settings


def _resolve_paths(config: NodeConfig, folder: Path) -> NodeConfig:
    """Make every path absolute, because a node's processes use another working directory."""
    absolute: dict[str, Any] = {
        name: str((folder / getattr(config, name)).resolve()) for name in _PATHS
    }
    for name in _TLS:
        files = getattr(config, name)
        if files is not None:
            absolute[name] = files.model_copy(
                update={
                    kind: str((folder / place).resolve())
                    for kind, place in files.model_dump().items()
                }
            )
    if config.ca_key is not None:
        absolute["ca_key"] = str((folder / config.ca_key).resolve())
    if config.master_key is not None:
        absolute["master_key"] = _resolve_reference(config.master_key, folder)
    if config.client_ca is not None:
        absolute["client_ca"] = str((folder / config.client_ca).resolve())
    if config.oidc is not None:
        absolute["oidc"] = _resolve_oidc_paths(config.oidc, folder)
    for section, names in (("vault", FILE_SETTINGS), ("audit_stream", STREAM_FILE_SETTINGS)):
        if (settings := getattr(config, section)) is not None:
            paths = {name: path for name in names if (path := getattr(settings, name))}
            # Links stay unresolved, because Kubernetes renews a mounted file by replacing the link.
            absolute[section] = settings.model_copy(
                update={name: str((folder / path).absolute()) for name, path in paths.items()}
            )
    if (ldap := config.ldap) is not None:
        password = ldap.bind_password
        if password and password.startswith(_FILE):  # Links stay unresolved, as for Vault.
            password = f"{_FILE}{(folder / password.removeprefix(_FILE)).absolute()}"
        ca = ldap.ca and str((folder / ldap.ca).absolute())
        absolute["ldap"] = ldap.model_copy(update={"bind_password": password, "ca": ca})
    if config.backup is not None:
        absolute["backup"] = _resolve_backup_paths(config.backup, folder)
    return config.model_copy(update=absolute)


def _resolve_reference(text: str, folder: Path) -> str:
    """Make the path in a `file:PATH` reference absolute, and return other values unchanged."""
    if not text.startswith(_FILE):
        return text
    return f"{_FILE}{(folder / text.removeprefix(_FILE)).resolve()}"


def _resolve_oidc_paths(oidc: OidcSettings, folder: Path) -> OidcSettings:
    absolute = {}
    if oidc.client_secret is not None:
        absolute["client_secret"] = _resolve_reference(oidc.client_secret, folder)
    if oidc.ca is not None:
        absolute["ca"] = str((folder / oidc.ca).resolve())
    return oidc.model_copy(update=absolute)


def _resolve_backup_paths(backup: BackupSettings, folder: Path) -> BackupSettings:
    absolute = {
        name: _resolve_reference(text, folder)
        for name in ("key", "credential")
        if (text := getattr(backup, name)) is not None
    }
    if "://" not in backup.to:
        absolute["to"] = str((folder / backup.to).resolve())
    if backup.ca is not None:
        absolute["ca"] = str((folder / backup.ca).resolve())
    return backup.model_copy(update=absolute)
