"""Which cluster a command talks to: a small JSON file with addresses, authority and token file."""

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
"""OpenSSL's X509_V_FLAG_NO_CHECK_TIME, for which Python has no name."""
_NONE_YET: Final = (
    f"start a local cluster with: molecule up\nor name a file with --context or {VARIABLE}"
)


@dataclass(frozen=True, slots=True)
class Context:
    """Where the nodes are, whom to trust, who we are."""

    source: str
    urls: tuple[str, ...]
    ca: Path
    token_file: Path | None
    is_production: bool = False
    """Somebody marked it so: what breaks things on purpose asks twice."""
    chaos: Any = None
    """What stands under `chaos`, read by `molecule chaos` alone."""

    def token(self) -> str:
        """The token to send; empty when the context names no file."""
        if self.token_file is None:
            return ""
        try:
            token = self.token_file.read_text(encoding="ascii").strip()
            if any(not "!" <= letter <= "~" for letter in token):
                # No header could carry it, and who says so repeats it.
                raise ValueError
            return token  # noqa: TRY300 - the two kinds of faults are told alike
        except (OSError, ValueError) as error:
            why = error.strerror if isinstance(error, OSError) else "it holds no token"
            raise Failure(
                f"the token file {self.token_file} cannot be read",
                why=why or str(error),
                then=f"mend `token_file` in {self.source}",
            ) from None

    def trust(self, *, expired_too: bool = False) -> ssl.SSLContext:
        """TLS 1.3 with this authority and no other.

        `expired_too`: the time of a certificate does not count, its signature and its name do.
        """
        try:
            trust = ssl.create_default_context(cafile=str(self.ca))
        except OSError as error:
            raise Failure(
                f"the authority's certificate {self.ca} cannot be used",
                why=error.strerror or str(error),
                then=f"mend `ca` in {self.source}",
            ) from None
        trust.minimum_version = ssl.TLSVersion.TLSv1_3
        # Python 3.13 is strict, and certificates of earlier states lack what it wants to see.
        trust.verify_flags &= ~ssl.VERIFY_X509_STRICT
        if expired_too:
            trust.verify_flags |= _NO_CHECK_TIME
        return trust


def find(named: Path | None, *, start: Path) -> Context:
    """The context named, else that of the environment, else the first one found upwards."""
    if named is None and os.environ.get(VARIABLE):
        named = Path(os.environ[VARIABLE])
    if named is not None:
        return load(named)
    for folder in (start, *start.parents):
        if (folder / PLACE).is_file():
            return load(folder / PLACE)
    raise Failure(
        "no cluster is known",
        why=f"there is no {PLACE} in {start} or above",
        then=_NONE_YET,
        code=ExitCode.WRONG_USAGE,
    )


def load(path: Path) -> Context:
    """The context in this file; relative paths in it start at its folder."""
    try:
        told = json.loads(path.read_bytes())
    except OSError as error:
        why = error.strerror or str(error)
        raise _unusable(path, why) from None
    except ValueError as error:
        raise _unusable(path, f"it is not JSON: {error}") from None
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
    """The file of this name; that beside the context when the whole folder was moved."""
    place, beside = folder / name, folder / Path(name).name
    return beside if beside.exists() and not place.exists() else place


def _unusable(path: Path, why: str) -> Failure:
    return Failure(
        f"the context {path} cannot be used", why=why, then=_NONE_YET, code=ExitCode.WRONG_USAGE
    )


def _is_address(url: str) -> bool:
    try:
        parts = urlsplit(url)
        return bool(parts.hostname) and parts.port != 0
    except ValueError:
        return False


def _fault(told: Any) -> str:
    if not isinstance(told, dict):
        return "it must be a JSON object"
    urls = told.get("urls")
    if not isinstance(urls, list) or not urls or not all(isinstance(url, str) for url in urls):
        return "`urls` must be a list of addresses like https://127.0.0.1:7443"
    clear = [url for url in urls if not url.startswith("https://")]
    if clear:
        return f"`urls` must begin with https://, {clear[0]} does not"
    wrong = [url for url in urls if not _is_address(url)]
    if wrong:
        return f"`urls` must be like https://127.0.0.1:7443, {wrong[0]} is not"
    if not isinstance(told.get("ca"), str):
        return "`ca` must name the authority's certificate"
    if not isinstance(told.get("token_file", ""), str):
        return "`token_file` must be a path"
    if not isinstance(told.get("production", False), bool):
        return "`production` must be true or false"
    # Other keys are the user's own; this one, misspelt, would leave production unprotected.
    for key in told.keys() - {"production"}:
        if difflib.get_close_matches(key.lower(), ("production", "prod"), cutoff=0.8):
            return f"`{key}` means nothing here; write `production`"
    return ""
