"""The `molecule login`, `logout` and `whoami` commands."""

import os
import sys
from collections.abc import Mapping
from dataclasses import replace
from pathlib import Path
from typing import Annotated, Any, Final

from cyclopts import Parameter

from molecule.cli.access import device_login, login_files
from molecule.cli.access.password_input import read_password
from molecule.cli.client import output
from molecule.cli.client.api_client import ClusterClient
from molecule.cli.client.failures import ExitCode, Failure
from molecule.cli.client.options import SHARED, CommonOptions
from molecule.client import context_file, routes
from molecule.client.context_file import TOKEN_VARIABLE, Context

WHO_AM_I: Final = routes.GET_CALLER.request("identify the caller")


def login(
    user: Annotated[str, Parameter(help="Name of the local user.")] = "",
    *,
    oidc: Annotated[
        bool, Parameter(help="Sign in through the cluster's identity provider, in any browser.")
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
    context = _select_context(url, ca, shared.context)
    with ClusterClient(
        replace(context, bearer=""), reason=shared.reason, site=shared.site
    ) as cluster:
        session = dict(
            device_login.sign_in(cluster) if oidc else _sign_in_with_password(cluster, user)
        )
    if url:
        context = login_files.save_context(context, shared.context)
    login_files.save_session(context, session.pop("token"))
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
                hint=f"unset them and pass --url and --ca, or set {TOKEN_VARIABLE}",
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


def _sign_in_with_password(cluster: ClusterClient, user: str) -> Mapping[str, Any]:
    if not user and sys.stdin.isatty():
        print("user: ", end="", file=sys.stderr, flush=True)
        user = sys.stdin.readline().strip()
    if not user:
        raise Failure("no user was named", hint="molecule login NAME", code=ExitCode.WRONG_USAGE)
    body = {"user": user, "password": read_password("password"), "cookie": False}
    try:
        session: Mapping[str, Any] = cluster.request(
            routes.LOG_IN.request(f"sign in as {user}", body=body)
        ).value
    except Failure as failure:
        if failure.problem == "unauthenticated":
            failure.then = f"try again, or ask an administrator to run: molecule user passwd {user}"
        raise
    return session
