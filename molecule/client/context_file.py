"""Load the context: a JSON file with a cluster's URLs, CA certificate and API token file."""

import contextlib
import difflib
import json
import os
import ssl
from collections.abc import Sequence
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Any, Final
from urllib.parse import urlsplit

from molecule.client import kubernetes_release
from molecule.client.errors import ContextError
from molecule.support import tls_client

CONTEXT_VARIABLE: Final = "MOLECULE_CONTEXT"
TOKEN_VARIABLE: Final = "MOLECULE_TOKEN"  # noqa: S105
URL_VARIABLE: Final = "MOLECULE_URL"
CA_VARIABLE: Final = "MOLECULE_CA"
DEFAULT_CONTEXT_PATH: Final = Path(".molecule") / "context.json"
_NO_CHECK_TIME: Final = ssl.VerifyFlags(0x200000)
"""OpenSSL's X509_V_FLAG_NO_CHECK_TIME, which the `ssl` module does not export."""
_NO_CONTEXT_HINT: Final = (
    "start a local cluster with: molecule up\nor select a context file with --context or "
    f"{CONTEXT_VARIABLE}\nor sign in to a cluster with: molecule login --url URL --ca FILE"
)


@dataclass(frozen=True, slots=True)
class Context:
    """The node URLs, trusted CA and credentials used to connect to one cluster."""

    source: str
    urls: tuple[str, ...]
    ca: Path
    token_file: Path | None
    is_production: bool = False
    """Whether the context is marked as production. Fault injection then needs extra
    confirmation.
    """
    chaos: Any = None
    """The raw `chaos` section of the file, which only `molecule chaos` reads."""
    login_file: Path | None = None
    """The session that `molecule login` stored, which is used instead of `token_file`."""
    bearer: str | None = field(default=None, repr=False)
    """A token to use instead of any file, such as the value of `MOLECULE_TOKEN`."""

    def token(self) -> str:
        """Return the credential to send, or an empty string if there is none."""
        if self.bearer is None:
            return self.stored_token()
        if not fits_header(self.bearer):
            raise ContextError(
                f"{TOKEN_VARIABLE} is not a valid token",
                hint="set it to the `token` that `molecule token create` printed, or unset it",
                is_usage=True,
            )
        return self.bearer

    def stored_token(self) -> str:
        """Return the stored session, or else the content of the token file."""
        path = self.login_file or self.token_file
        if path is None:
            return ""
        try:
            token = path.read_text(encoding="utf-8-sig").strip()
            if not fits_header(token):
                raise ValueError
            return token  # noqa: TRY300
        except (OSError, ValueError) as error:
            why = (
                error.strerror
                if isinstance(error, OSError)
                else "the file does not contain a valid token"
            )
            raise ContextError(
                f"cannot read the token file {path}",
                why=why or str(error),
                hint="run: molecule login"
                if self.login_file
                else f"fix `token_file` in {self.source}",
            ) from None

    def ssl_context(self, *, allow_expired: bool = False) -> ssl.SSLContext:
        """Return a TLS 1.3 context that trusts only this cluster's CA.

        With `allow_expired`, validity dates are ignored. Signatures and host names are still
        verified.
        """
        try:
            tls = tls_client.create_context(self.ca)
        except OSError as error:
            raise ContextError(
                f"cannot load the CA certificate {self.ca}",
                why=error.strerror or str(error),
                hint=f"fix `ca` in {self.source}",
            ) from None
        tls.minimum_version = ssl.TLSVersion.TLSv1_3
        if allow_expired:
            tls.verify_flags |= _NO_CHECK_TIME
        return tls


def find(named: Path | None, *, start: Path) -> Context:
    """Return the context of `named`, of the variables, or of the file that `locate` finds.

    Invariant: if `MOLECULE_URL` is set, the result has exactly those URLs. They get a context's CA
    and token only if that context lists them.
    """
    if named is None and (selected := _destination(CONTEXT_VARIABLE)):
        named = Path(selected)
    listed, ca = _destination(URL_VARIABLE), os.environ.get(CA_VARIABLE)
    urls = tuple(url.strip().rstrip("/") for url in listed.split(",")) if listed else ()
    if urls and ca and named is None:
        return from_urls(urls, Path(ca), source=f"{URL_VARIABLE} and {CA_VARIABLE}")
    path = named or locate(start)
    if path is not None:
        context = load(path)
        if others := [url for url in urls if url not in context.urls]:
            raise _unusable_url(others[0], context.source, is_named=named is not None)
        return replace(context, urls=urls) if urls else context
    if urls:
        raise _unusable_url(urls[0], "any context", is_named=False)
    raise ContextError(
        "no cluster context found",
        why=f"there is no {DEFAULT_CONTEXT_PATH} in {start} or any parent folder",
        hint=_NO_CONTEXT_HINT,
        is_usage=True,
    )


def _destination(variable: str) -> str | None:
    """Return a variable that selects a cluster. An empty one must not fall back to another."""
    text = os.environ.get(variable)
    if text is not None and not text.strip():
        raise ContextError(
            f"{variable} is empty",
            why="the command would go to the default cluster; a shell variable may be unset",
            hint=f"give {variable} a value, or unset it",
            is_usage=True,
        )
    return text


def _unusable_url(url: str, source: str, *, is_named: bool) -> ContextError:
    own = f"set {CA_VARIABLE} to its cluster's CA certificate, and {TOKEN_VARIABLE} to its token"
    first = f"select no context (--context or {CONTEXT_VARIABLE}), " if is_named else ""
    return ContextError(
        f"cannot use {URL_VARIABLE}",
        why=f"{url} is not in {source}, and a context's CA and token apply only to its own URLs",
        hint=f"to use this URL, {first}{own}\nor unset {URL_VARIABLE}",
        is_usage=True,
    )


def locate(start: Path) -> Path | None:
    """Return `MOLECULE_CONTEXT`, the nearest context file from `start` upwards, or the user's."""
    if os.environ.get(CONTEXT_VARIABLE):
        return Path(os.environ[CONTEXT_VARIABLE])
    for folder in (start, *start.parents):
        if (folder / DEFAULT_CONTEXT_PATH).is_file():
            return folder / DEFAULT_CONTEXT_PATH
    default = user_context_path()
    if not os.path.isfile(default):  # noqa: PTH113 - never raises
        with contextlib.suppress(OSError, ValueError):
            default = default.parent / user_context_pointer().read_text("utf-8").strip()
    return default.resolve() if os.path.isfile(default) else None  # noqa: PTH113 - never raises


def user_context_path() -> Path:
    """Return the link to the context of the user's last `molecule login --url`."""
    folder = os.environ.get("XDG_CONFIG_HOME") or os.path.expanduser("~/.config")  # noqa: PTH111
    return Path(folder) / "molecule" / DEFAULT_CONTEXT_PATH.name


def user_context_pointer() -> Path:
    """Return the file that names the user's context where no link can be made, as on Windows."""
    return user_context_path().with_name("default-context")


def login_path(context_path: Path) -> Path:
    """Return the file in which `molecule login` stores the session for a context file."""
    return context_path.with_name(f"{context_path.name}.session")


def from_urls(urls: Sequence[str], ca: Path, *, source: str) -> Context:
    """Return a context that has no file."""
    problem = _validation_error({"urls": list(urls), "ca": str(ca)})
    if problem:
        raise ContextError(f"cannot use {source}", why=problem, is_usage=True)
    trimmed = tuple(url.rstrip("/") for url in urls)
    return Context(source, trimmed, ca, None, bearer=_environment_token())


def _environment_token() -> str | None:
    """Return `MOLECULE_TOKEN`. An empty value must not fall back to a more powerful token."""
    token = os.environ.get(TOKEN_VARIABLE)
    return None if token is None else token.strip()


def fits_header(token: str) -> bool:
    """Return whether a token can be sent. If not, the HTTP library's error would print it."""
    return all("!" <= character <= "~" for character in token)


def load(path: Path) -> Context:
    """Load a context file, resolving relative paths against the file's folder.

    `kubernetes:NAMESPACE` instead connects to the Helm release in that namespace.
    """
    if (source := path.as_posix()).startswith(kubernetes_release.SCHEME):
        release, token = kubernetes_release.connect(source), _environment_token()
        bearer = release.token if token is None else token
        return Context(source, release.urls, release.ca, None, bearer=bearer)
    try:
        content = json.loads(path.read_bytes())
    except OSError as error:
        why = error.strerror or str(error)
        raise _unusable(path, why) from None
    except ValueError as error:
        raise _unusable(path, f"the file is not valid JSON: {error}") from None
    problem = _validation_error(content)
    if problem:
        raise _unusable(path, problem)
    token_file = content.get("token_file")
    return Context(
        source=str(path),
        urls=tuple(url.rstrip("/") for url in content["urls"]),
        ca=_resolve_path(path.parent, content["ca"]),
        token_file=_resolve_path(path.parent, token_file) if token_file else None,
        is_production=content.get("production", False),
        chaos=content.get("chaos"),
        login_file=login_path(path) if login_path(path).is_file() else None,
        bearer=_environment_token(),
    )


def _resolve_path(folder: Path, name: str) -> Path:
    """Resolve a path, falling back to a file next to the context if the folder was moved."""
    configured, sibling = folder / name, folder / Path(name).name
    return sibling if sibling.exists() and not configured.exists() else configured


def _unusable(path: Path, why: str) -> ContextError:
    return ContextError(
        f"cannot load the context {path}", why=why, hint=_NO_CONTEXT_HINT, is_usage=True
    )


def _is_address(url: str) -> bool:
    try:
        parts = urlsplit(url)
        return bool(parts.hostname) and parts.port != 0
    except ValueError:
        return False


def _validation_error(content: Any) -> str:
    if not isinstance(content, dict):
        return "the file must contain a JSON object"
    urls = content.get("urls")
    if not isinstance(urls, list) or not urls or not all(isinstance(url, str) for url in urls):
        return "`urls` must be a list of URLs such as https://127.0.0.1:7443"
    insecure = [url for url in urls if not url.startswith("https://")]
    if insecure:
        return f"`urls` must start with https://, but {insecure[0]} does not"
    malformed = [url for url in urls if not _is_address(url)]
    if malformed:
        return f"`urls` must look like https://127.0.0.1:7443, but {malformed[0]} does not"
    if not isinstance(content.get("ca"), str):
        return "`ca` must be the path of the CA certificate"
    if not isinstance(content.get("token_file", ""), str):
        return "`token_file` must be a path"
    if not isinstance(content.get("production", False), bool):
        return "`production` must be true or false"
    # Unknown keys are allowed, but a misspelt `production` would leave the cluster unprotected.
    for key in content.keys() - {"production"}:
        if difflib.get_close_matches(key.lower(), ("production", "prod"), cutoff=0.8):
            return f"unknown key `{key}`; did you mean `production`?"
    return ""
