"""Load the context: a JSON file with a cluster's URLs, CA certificate and API token file."""

import difflib
import json
import os
import ssl
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Final
from urllib.parse import urlsplit

from molecule.cli.failures import ExitCode, Failure

VARIABLE: Final = "MOLECULE_CONTEXT"
PLACE: Final = Path(".molecule") / "context.json"
_NO_CHECK_TIME: Final = ssl.VerifyFlags(0x200000)
"""OpenSSL's X509_V_FLAG_NO_CHECK_TIME, which the `ssl` module does not export."""
_NONE_YET: Final = (
    "start a local cluster with: molecule up\nor select a context file with --context or "
    f"{VARIABLE}"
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

    def token(self) -> str:
        """Return the API token, or an empty string if the context has no token file."""
        if self.token_file is None:
            return ""
        try:
            token = self.token_file.read_text(encoding="ascii").strip()
            if any(not "!" <= letter <= "~" for letter in token):
                # Not valid in a header, and the HTTP library's error would print the token.
                raise ValueError
            return token  # noqa: TRY300 - the two kinds of faults are told alike
        except (OSError, ValueError) as error:
            why = (
                error.strerror
                if isinstance(error, OSError)
                else "the file does not contain a valid token"
            )
            raise Failure(
                f"cannot read the token file {self.token_file}",
                why=why or str(error),
                then=f"fix `token_file` in {self.source}",
            ) from None

    def trust(self, *, expired_too: bool = False) -> ssl.SSLContext:
        """Return a TLS 1.3 context that trusts only this cluster's CA.

        With `allow_expired`, validity dates are ignored. Signatures and host names are still
        verified.
        """
        try:
            trust = ssl.create_default_context(cafile=str(self.ca))
        except OSError as error:
            raise Failure(
                f"cannot load the CA certificate {self.ca}",
                why=error.strerror or str(error),
                then=f"fix `ca` in {self.source}",
            ) from None
        trust.minimum_version = ssl.TLSVersion.TLSv1_3
        # Python 3.13 enables strict X.509 checks, which certificates from older releases fail.
        trust.verify_flags &= ~ssl.VERIFY_X509_STRICT
        if expired_too:
            trust.verify_flags |= _NO_CHECK_TIME
        return trust


def find(named: Path | None, *, start: Path) -> Context:
    """Load the named context, else `MOLECULE_CONTEXT`, else the nearest at or above `start`."""
    if named is None and os.environ.get(VARIABLE):
        named = Path(os.environ[VARIABLE])
    if named is not None:
        return load(named)
    for folder in (start, *start.parents):
        if (folder / PLACE).is_file():
            return load(folder / PLACE)
    raise Failure(
        "no cluster context found",
        why=f"there is no {PLACE} in {start} or any parent folder",
        then=_NONE_YET,
        code=ExitCode.WRONG_USAGE,
    )


def load(path: Path) -> Context:
    """Load a context file, resolving relative paths against the file's folder."""
    try:
        told = json.loads(path.read_bytes())
    except OSError as error:
        why = error.strerror or str(error)
        raise _unusable(path, why) from None
    except ValueError as error:
        raise _unusable(path, f"the file is not valid JSON: {error}") from None
    fault = _fault(told)
    if fault:
        raise _unusable(path, fault)
    token_file = told.get("token_file")
    return Context(
        source=str(path),
        urls=tuple(url.rstrip("/") for url in told["urls"]),
        ca=_found(path.parent, told["ca"]),
        token_file=_found(path.parent, token_file) if token_file else None,
        is_production=told.get("production", False),
        chaos=told.get("chaos"),
    )


def _found(folder: Path, name: str) -> Path:
    """Resolve a path, falling back to a file next to the context if the folder was moved."""
    place, beside = folder / name, folder / Path(name).name
    return beside if beside.exists() and not place.exists() else place


def _unusable(path: Path, why: str) -> Failure:
    return Failure(
        f"cannot load the context {path}", why=why, then=_NONE_YET, code=ExitCode.WRONG_USAGE
    )


def _is_address(url: str) -> bool:
    try:
        parts = urlsplit(url)
        return bool(parts.hostname) and parts.port != 0
    except ValueError:
        return False


def _fault(told: Any) -> str:
    if not isinstance(told, dict):
        return "the file must contain a JSON object"
    urls = told.get("urls")
    if not isinstance(urls, list) or not urls or not all(isinstance(url, str) for url in urls):
        return "`urls` must be a list of URLs such as https://127.0.0.1:7443"
    clear = [url for url in urls if not url.startswith("https://")]
    if clear:
        return f"`urls` must start with https://, but {clear[0]} does not"
    wrong = [url for url in urls if not _is_address(url)]
    if wrong:
        return f"`urls` must look like https://127.0.0.1:7443, but {wrong[0]} does not"
    if not isinstance(told.get("ca"), str):
        return "`ca` must be the path of the CA certificate"
    if not isinstance(told.get("token_file", ""), str):
        return "`token_file` must be a path"
    if not isinstance(told.get("production", False), bool):
        return "`production` must be true or false"
    # Unknown keys are allowed, but a misspelt `production` would leave the cluster unprotected.
    for key in told.keys() - {"production"}:
        if difflib.get_close_matches(key.lower(), ("production", "prod"), cutoff=0.8):
            return f"unknown key `{key}`; did you mean `production`?"
    return ""
