"""The `singer` connector: one installed tap or target, with its settings."""

import asyncio
import contextlib
import re
from collections.abc import AsyncIterator, Callable, Sequence
from pathlib import Path
from typing import Final

from molecule import sdk
from molecule.connectors.singer import catalog, settings
from molecule.connectors.singer.output import REJECTED_LOGIN, Output
from molecule.sdk import programs

_CALLS_MAX: Final = 4
"""The programs that the steps of one connection run at once in a worker."""
_REPLACING_PACKAGES: Final = frozenset({"meltanolabs-target-csv"})
_CAUSES: Final = {
    "unknown_host": r"name or service not known|could not translate host|name resolution",
    "refused": r"connection refused",
    "certificate": r"certificate.verify.failed",
    "credential": REJECTED_LOGIN,
}
"""Phrases in a log that show at which stage a connection test failed."""


@sdk.connector(
    "singer",
    sdk.ConnectorSpec(
        title="Singer",
        category="applications",
        icon="cloud",
        search_terms=("tap", "target", "meltano", "stitch", "elt"),
        summary="A Singer tap or target that is installed on the nodes.",
        fields={
            "program": sdk.Field.text("Name of the tap or target in `molecule singer list`."),
            "kind": sdk.Field.choice(
                "Whether the program reads or writes. Default: `target` if its name starts with "
                "that word, and otherwise `tap`.",
                ("tap", "target"),
                required=False,
            ),
            "version": sdk.Field.text("Version that must be installed.", required=False),
            "config": sdk.Field.any("The program's settings, without secrets."),
            "credential": sdk.Field.credential(
                "Secret for `credential_key`, or a JSON object that is merged into `config`."
            ),
            "credential_key": sdk.Field.text(
                "Setting that receives the credential, such as `password` or `auth.token`.",
                required=False,
            ),
            "selection": sdk.Field.choice(
                "Option through which the tap takes its selected streams. Older taps need "
                "`properties`, or `none` if they have no discovery.",
                ("catalog", "properties", "none"),
                default="catalog",
            ),
            "each_run": sdk.Field.choice(
                "Whether a run of the target adds to a stream's earlier output or replaces it. "
                "Default: `replaces` for meltanolabs-target-csv, and otherwise `adds`.",
                ("adds", "replaces"),
                required=False,
            ),
            "scratch_files": sdk.Field.texts(
                "Patterns of the files that the target may leave in its temporary folder, "
                "besides `*.log`. Any other file fails the step.",
                required=False,
            ),
            "idle_timeout": sdk.Field.duration(
                "Time without a message after which the program is stopped.", default="15m"
            ),
        },
        addresses=("program", "config", "credential", "credential_key"),
        cautions=settings.cautions,
        network=sdk.Network(program=("program", "config")),
        maturity="real",
        example=sdk.Example(
            "{program: tap-postgres, config: {host: shop.example.com, user: app, database: shop}, "
            'credential: "env:SHOP_PASSWORD", credential_key: password}'
        ),
        extra_modules={"singer": ("uv",)},
    ),
)
class Singer:
    """Starts a new process for each discovery, sync or write."""

    def __init__(self, config: sdk.Config, credential: Callable[[str], str]) -> None:
        self._config, self._credential = config, credential
        self.name = config.text("program")
        self.selection = config.text("selection")
        self._kind = config.optional_text("kind") or (
            "target" if self.name.startswith("target") else "tap"
        )
        self._settings = config.anything("config") or {}
        self._idle_s = config.duration_ms("idle_timeout") / 1000
        self._secrets: list[str] = []
        self._calls = asyncio.Semaphore(_CALLS_MAX)
        if not programs.is_program_name(self.name):
            raise sdk.InvalidConfig(
                "program: must be the name of an installed tap or target, such as tap-postgres, "
                "and not a path or a command"
            )
        if not isinstance(self._settings, dict):
            raise sdk.InvalidConfig("config: must be a map of the program's settings")
        if self._idle_s <= 0:
            raise sdk.InvalidConfig("idle_timeout: must be greater than 0")

    async def open(self) -> None:
        """Add the credential to the settings."""
        if reference := self._config.optional_text("credential"):
            key = self._config.optional_text("credential_key")
            secret = settings.secret_settings(self._credential(reference), key)
            self._secrets = settings.secrets_in(secret)
            self._settings = settings.merge(self._settings, secret)

    async def close(self) -> None:
        """Release nothing, because each run ends with its call."""

    async def test(self) -> str:
        """Run a tap's discovery, or a target without records."""
        program = await asyncio.to_thread(self._find)
        name = f"{self.name} {program.version}"
        try:
            if self._kind == "target":
                async with self.run("target", []) as output:
                    await output.discard()
                return f"{name} accepted its settings"
            if self.selection == "none":
                return f"{name} is installed; without discovery, its settings cannot be tested"
            return f"{name} discovered {len(await self.discover())} streams"
        except sdk.StepError as error:
            causes = (
                code
                for code, text in _CAUSES.items()
                if re.search(text, error.message, re.IGNORECASE)
            )
            raise sdk.refused(error.message, next(causes, "invalid_config")) from None

    async def discover(self, call: sdk.CallContext | None = None) -> list[catalog.Stream]:
        """Return the streams of the tap's catalog."""
        if self.selection == "none":
            problem = f"{self.name} has no discovery, because its connection has `selection: none`"
            raise sdk.refused(problem, "invalid_config")
        async with self._calls, self.run("tap", ["--discover"], call) as output:
            return await output.catalog()

    async def replaces_output(self) -> bool:
        """Return whether a run of the target discards a stream's earlier records."""
        if each_run := self._config.optional_text("each_run"):
            return each_run == "replaces"
        package = (await asyncio.to_thread(self._find)).package
        return package.lower().replace("_", "-") in _REPLACING_PACKAGES

    async def write(self, messages: AsyncIterator[bytes], call: sdk.CallContext) -> None:
        """Run the target on these messages, and fail if it left unexpected files."""
        async with self._calls, self.run("target", [], call, is_fed=True) as output:
            await output.feed(messages)
            output.check_leftovers(self._config.texts("scratch_files"))

    @contextlib.asynccontextmanager
    async def run(
        self,
        kind: str,
        arguments: Sequence[str | bytes],
        call: sdk.CallContext | None = None,
        *,
        is_fed: bool = False,
    ) -> AsyncIterator[Output]:
        """Run the program with its settings, until the block ends or the call's deadline."""
        if kind != self._kind:
            problem = f"{self.name} is not a {kind}; use another connection, or set its `kind`"
            raise sdk.refused(problem, "invalid_config")
        running = programs.run_program(
            await asyncio.to_thread(self._find),
            ["--config", programs.dumps(self._settings), *arguments],
            limits=self._config.limits,
            standard_input=None if is_fed else b"",
            secrets=self._secrets,
        )
        error_class = (
            sdk.ErrorClass.TRANSIENT_UNKNOWN if is_fed else sdk.ErrorClass.TRANSIENT_DEFINITE
        )
        async with contextlib.AsyncExitStack() as stack:
            if call:
                call.before_send()
            try:
                run = await stack.enter_async_context(running)
            except OSError as error:
                problem = f"cannot start {self.name}: {error.strerror}"
                raise sdk.no_answer(problem, "singer_failed", sent=None) from None
            output = Output(self.name, run, self._idle_s, error_class)
            try:
                async with asyncio.timeout_at(call.deadline if call else None) as timeout:
                    yield output
            except TimeoutError:
                if not timeout.expired():
                    raise
                raise output.error("was stopped at the step's timeout", "singer_timeout") from None

    def _find(self) -> programs.Program:
        """Return the installed program, if it may run with these settings."""
        try:
            for _, text in settings.leaves(self._config.anything("config")):
                if text.startswith("/") and "\0" not in text:
                    sdk.NODE.checked(Path(text))
            program = programs.find_program(self.name)
        except OSError as error:
            raise sdk.refused(f"{error.filename}: {error.strerror}", "invalid_config") from None
        version = self._config.optional_text("version")
        if program is not None and version in (None, program.version):
            return program
        problem = f"has version {program.version}" if program else "is not installed"
        requirement = f"{program.package if program else 'PACKAGE'}=={version or 'VERSION'}"
        raise sdk.StepError(
            f"{self.name} {problem} on this node; run `molecule singer install {requirement}` on "
            "every node, with the node's value of MOLECULE_PROGRAMS",
            error_class=sdk.ErrorClass.PERMANENT,
            error_code="missing_program",
        )
