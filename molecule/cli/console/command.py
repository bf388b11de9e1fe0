"""The `molecule console` command: start the proxy, and open the browser."""

import asyncio
import contextlib
import errno
import os
import signal
import subprocess
import sys
from collections.abc import Callable
from pathlib import Path
from typing import Annotated

from cyclopts import Parameter, validators

from molecule.cli.client import output
from molecule.cli.client.api_client import ClusterClient
from molecule.cli.client.failures import Failure
from molecule.cli.console import build, proxy
from molecule.client import context_file, routes
from molecule.client.context_file import Context


def console(
    *,
    print_url: Annotated[
        bool, Parameter(help="Print the one-time link instead of opening a browser.")
    ] = False,
    port: Annotated[
        int,
        Parameter(
            help="Loopback port to serve on. Default: any free port.",
            validator=validators.Number(gte=0, lte=65_535),
        ),
    ] = 0,
    context: Annotated[
        Path | None,
        Parameter(
            help=(
                "Context file, or kubernetes:NAMESPACE. Default: MOLECULE_CONTEXT, or else the "
                "nearest .molecule/context.json."
            )
        ),
    ] = None,
) -> None:
    """Open the console in a browser, signed in with the CLI's credential."""

    def load_context() -> Context:
        return context_file.find(context, start=Path.cwd())

    with ClusterClient(load_context()) as cluster:
        request = routes.GET_CALLER.request("open the console")
        name = cluster.request(request).value["name"]
    build_if_needed()
    # Exit normally, which also ends the port forwards of a Kubernetes context.
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    try:
        with contextlib.suppress(KeyboardInterrupt):
            asyncio.run(_serve(load_context, name, port=port, print_url=print_url))
    except OSError as error:
        if error.errno not in (errno.EADDRINUSE, errno.EACCES):
            raise
        raise Failure(
            f"cannot serve on port {port}",
            why=os.strerror(error.errno),
            hint="choose another --port, or omit it to use a free one",
        ) from None


def build_if_needed() -> None:
    """Build the console if Molecule runs from a checkout whose build is missing or outdated."""
    if not build.needs_build():
        return
    output.print_status("building the console; the first build downloads its packages")
    try:
        build.build()
    except build.BuildError as error:
        raise Failure(
            "cannot build the console",
            why=str(error),
            hint="check the output above and that the npm registry is reachable, then retry",
        ) from None


def open_browser(link: str) -> None:
    """Open a link without waiting for the browser, if there is a desktop to show it on."""
    # Without a desktop, Python would start a text browser, which would use up the link.
    desktop = ("DISPLAY", "WAYLAND_DISPLAY", "BROWSER")
    if sys.platform == "linux" and not any(map(os.environ.get, desktop)):
        return
    # In its own session, the browser survives the Ctrl-C that stops the proxy.
    subprocess.Popen(  # noqa: S603
        [sys.executable, "-I", "-m", "webbrowser", "-t", link],
        stdin=subprocess.DEVNULL,
        stdout=subprocess.DEVNULL,
        stderr=subprocess.DEVNULL,
        start_new_session=True,
    )


async def _serve(
    load_context: Callable[[], Context], name: str, *, port: int, print_url: bool
) -> None:
    async with proxy.serving(load_context, port=port, on_new_link=_print_new_link) as link:
        if not print_url:
            output.print_status("if no browser opens, use this link, which works once:")
            open_browser(link)
        print(link, flush=True)
        output.print_status(f"serving the console as {name}; press Ctrl-C to stop")
        await asyncio.Event().wait()


def _print_new_link(link: str) -> None:
    with contextlib.suppress(OSError):
        output.print_status(f"the browser signed out; to sign in again, open {link}")
