"""The `molecule login`, `logout` and `whoami` commands."""

import json
import os
import tempfile
import time
from collections.abc import Callable, Mapping
from dataclasses import replace
from pathlib import Path
from typing import Annotated, Any, Final
from urllib.parse import quote, urlsplit

from cyclopts import Parameter

from molecule.cli.access.password_sign_in import sign_in_with_password
from molecule.cli.client import output
from molecule.cli.client.api_client import ClusterClient
from molecule.cli.client.failures import ExitCode, Failure
from molecule.cli.client.options import SHARED, CommonOptions
from molecule.client import context_file, routes
from molecule.client.context_file import TOKEN_VARIABLE, Context

WHO_AM_I: Final = routes.GET_CALLER.request("identify the caller")
_DEVICE_ACTION: Final = "sign in through the identity provider"
_DEVICE_RETRY_HINT: Final = "molecule login --oidc"
_SLOW_DOWN_MS: Final = 5_000
_INTERVAL_MS_MIN: Final = 1_000


def login(
    user: Annotated[str, Parameter(help="Name of the local or LDAP user.")] = "",
    *,
    oidc: Annotated[
        bool, Parameter(help="Sign in through the cluster's identity provider, in any browser.")
    ] = False,
    enroll: Annotated[
        bool, Parameter(help="Set up or replace your authenticator app and recovery codes.")
    ] = False,
    url: Annotated[
        tuple[str, ...],
        Parameter(help="URL of a node, if you have no context file. Repeat it for more nodes."),
    ] = (),
    ca: Annotated[Path | None, Parameter(help="The cluster's CA certificate, with --url.")] = None,
    shared: CommonOptions = SHARED,
) -> None:
    """Sign in, and store the session for later commands."""
    if oidc and user:
        raise Failure(
            "--oidc cannot be combined with a user name",
            hint="omit the name; the identity provider asks for it",
            code=ExitCode.WRONG_USAGE,
        )
    if oidc and enroll:
        raise Failure(
            "--oidc cannot be combined with --enroll",
            hint="set up a second factor at the identity provider",
            code=ExitCode.WRONG_USAGE,
        )
    context = _select_context(url, ca, shared.context)
    with ClusterClient(
        replace(context, bearer=""), reason=shared.reason, site=shared.site
    ) as cluster:
        session = dict(
            sign_in_with_device_code(cluster)
            if oidc
            else sign_in_with_password(cluster, user, enroll=enroll)
        )
    if shared.output == "table" and (codes := session.pop("recovery_codes", None)):
        print("Store these recovery codes safely. Each works once, and they are not shown again.")
        print("", *codes, "", sep="\n")
    if url:
        context = _save_context(context, shared.context)
    save_session(context, session.pop("token"))
    output.show(session, form=shared.output)
    if os.environ.get(TOKEN_VARIABLE):
        output.print_status(f"{TOKEN_VARIABLE} is set, and overrides this session until unset")
    if url and context_file.locate(Path.cwd()) != Path(context.source).resolve():
        output.print_status(f"select this cluster with: --context {context.source}")


def logout(*, shared: CommonOptions = SHARED) -> None:
    """End the stored session, and delete it from this machine."""
    context = shared.find_context()
    if context.login_file is None:
        output.print_status("you are not signed in")
        return
    try:
        with ClusterClient(
            replace(context, bearer=context.stored_token()), reason=shared.reason
        ) as cluster:
            cluster.request(routes.LOG_OUT.request("sign out"))
    except Failure as failure:
        if failure.problem != "unauthenticated":
            failure.then = "the session was deleted from this machine, but stays valid until it "
            failure.then += "expires\nend it later with: molecule session revoke"
            raise
    finally:
        context.login_file.unlink(missing_ok=True)
    fallback = f"; commands use the token file {context.token_file}" if context.token_file else ""
    output.print_status(f"signed out{fallback}")


def whoami(*, shared: CommonOptions = SHARED) -> None:
    """Show the identity and roles with which commands run."""
    caller = shared.request(WHO_AM_I)
    caller.pop("csrf_token", None)
    output.show(caller, form=shared.output)


def _select_context(urls: tuple[str, ...], ca: Path | None, named: Path | None) -> Context:
    if not urls and ca is None:
        context = context_file.find(named, start=Path.cwd())
        if not Path(context.source).is_file():
            raise Failure(
                f"a session cannot be stored for {context.source}",
                hint=f"sign in with --url and --ca instead, or set {TOKEN_VARIABLE}",
                code=ExitCode.WRONG_USAGE,
            )
        return context
    if not urls or ca is None:
        raise Failure(
            "--url and --ca must be given together",
            hint="ask an administrator for a node's URL and the cluster's CA certificate",
            code=ExitCode.WRONG_USAGE,
        )
    if named is not None and named.exists():
        raise Failure(
            f"the context {named} already exists",
            hint="omit --url and --ca to use it, or name a new file",
            code=ExitCode.WRONG_USAGE,
        )
    return context_file.from_urls(urls, ca, source="the options --url and --ca")


def sign_in_with_device_code(
    cluster: ClusterClient, *, sleep: Callable[[float], None] = time.sleep
) -> Mapping[str, Any]:
    """Sign in at the OIDC provider with a device code (RFC 8628), and return the session."""
    started = cluster.request(routes.START_DEVICE_LOGIN.request(_DEVICE_ACTION)).value
    output.print_status(f"open {started['url']}")
    output.print_status(f"and confirm the code {started['user_code']}")
    poll = routes.POLL_DEVICE_LOGIN.request(
        _DEVICE_ACTION, body={"device_code": started["device_code"]}
    )
    left_ms, interval_ms = started["expires_in_ms"], max(started["interval_ms"], _INTERVAL_MS_MIN)
    while left_ms > 0:
        sleep(interval_ms / 1000)
        left_ms -= interval_ms
        try:
            session = dict(cluster.request(poll).value)
        except Failure as failure:
            if failure.problem in ("unauthenticated", "forbidden"):
                failure.then = f"start again with: {_DEVICE_RETRY_HINT}"
            raise
        state = session.pop("state")
        if state == "signed_in":
            return session
        if state == "slow_down":
            interval_ms += _SLOW_DOWN_MS
    raise Failure("the code expired before it was confirmed", hint=_DEVICE_RETRY_HINT)


def save_session(context: Context, secret: str) -> None:
    """Store a session next to its context file."""
    _write_private(context_file.login_path(Path(context.source)), secret.encode())


def _save_context(context: Context, path: Path | None) -> Context:
    """Store a context and its CA certificate at `path`, or else as the user's default context."""
    default = context_file.user_context_path()
    cluster = quote(urlsplit(context.urls[0]).netloc.replace(":", "_"), safe="")
    target = path or default.parent / "clusters" / cluster / default.name
    target.parent.mkdir(mode=0o700, parents=True, exist_ok=True)
    ca = target.with_name(f"{target.name}.ca")
    _write_private(ca, context.ca.read_bytes())
    _write_private(target, json.dumps({"urls": context.urls, "ca": ca.name}, indent=2).encode())
    if path is None:
        default.unlink(missing_ok=True)
        relative, pointer = target.relative_to(default.parent), context_file.user_context_pointer()
        try:
            default.symlink_to(relative)
        except OSError:  # On Windows, creating a link needs a privilege.
            _write_private(pointer, relative.as_posix().encode())
        else:
            pointer.unlink(missing_ok=True)
    return context_file.load(target)


def _write_private(path: Path, content: bytes) -> None:
    """Replace a file atomically with one that only its owner can read."""
    descriptor, temporary = tempfile.mkstemp(dir=path.parent, prefix=f".{path.name}.")
    with os.fdopen(descriptor, "wb") as file:
        file.write(content)
    Path(temporary).replace(path)
