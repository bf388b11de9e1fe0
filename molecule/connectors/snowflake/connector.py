"""The `snowflake` connector: a database in a Snowflake account."""

import asyncio
import contextlib
import importlib
from collections.abc import AsyncIterator, Callable
from dataclasses import replace
from functools import partial
from typing import TYPE_CHECKING, Any

from molecule import sdk
from molecule.connectors.snowflake import limits
from molecule.connectors.snowflake.account import Account, load_key
from molecule.connectors.snowflake.names import TableName, resolve
from molecule.sdk import Field, drivers, warehouses

if TYPE_CHECKING:
    from molecule.connectors.snowflake._session import Session


def _account_url(settings: sdk.Config) -> list[str]:
    default = f"https://{settings.text('account')}.snowflakecomputing.com"
    return [settings.optional_text("url") or default]


@sdk.connector(
    "snowflake",
    sdk.ConnectorSpec(
        title="Snowflake",
        category="databases",
        icon="database",
        search_terms=("warehouse", "analytics"),
        summary="A database in a Snowflake account.",
        fields={
            "account": Field.text("Account identifier, such as `myorg-myaccount`."),
            "user": Field.text("Login name of the user."),
            "private_key": Field.credential("RSA private key of the user, in PEM form."),
            "passphrase": Field.credential("Passphrase of an encrypted private key."),
            "database": Field.text("Database that holds the tables."),
            "schema": Field.text("Schema of tables whose name has none.", default="PUBLIC"),
            "warehouse": Field.text("Virtual warehouse. Defaults to the user's.", required=False),
            "role": Field.text("Role of the sessions. Defaults to the user's.", required=False),
            "url": Field.text(
                "Address of the account, if it is not `https://ACCOUNT.snowflakecomputing.com`.",
                required=False,
            ),
            "pool": replace(
                Field.integer(
                    "Maximum sessions per worker. Unlimited by default.", minimum=1, maximum=100
                ),
                required=False,
            ),
            "sessions_max": drivers.SESSIONS_MAX,
            **drivers.ROUTE_FIELDS,
            "ca": Field.text(
                "PEM text or file with CAs to trust instead of the public ones.", required=False
            ),
        },
        libraries=("snowflake.connector", "pyarrow", "pyarrow.parquet"),
        addresses=(
            *("account", "user", "private_key", "passphrase", "database", "role"),
            *("url", "ca", "proxy", "proxy_credential"),
        ),
        is_shared=True,
        network=sdk.Network(
            find=_account_url,
            store=("account", "user", "role", "database"),
            discovers=lambda _: ["the storage hosts that SYSTEM$ALLOWLIST() lists as STAGE"],
            counts_only_content=True,
        ),
        maturity="mock",
        example=sdk.Example(
            config="""
                account: myorg-myaccount
                user: molecule
                private_key: env:SNOWFLAKE_KEY
                database: analytics
                warehouse: loading
            """
        ),
        extra="snowflake",
    ),
)
class Snowflake:
    """The client of a `snowflake` connection."""

    type_table = warehouses.TypeTable(
        decimal_digits_max=limits.DIGITS_MAX,
        has_nanoseconds=True,
        takes_partial_rows=True,
        text_bytes_max=limits.TEXT_BYTES_MAX,
        binary_bytes_max=limits.BINARY_BYTES_MAX,
    )

    def __init__(self, settings: sdk.Config, credential: Callable[[str], str]) -> None:
        self._account = Account.of(settings)
        self._routes = drivers.HttpRoutes(settings, credential)
        if not settings.has("private_key"):
            raise sdk.InvalidConfig("private_key: is required, because users sign in by key pair")
        self._settings = settings
        self._credential = credential
        self._key: Any = None

    async def open(self) -> None:
        """Load the driver and the key. Each call signs in by itself."""
        try:
            await asyncio.to_thread(importlib.import_module, "snowflake.connector")
        except ImportError:
            raise sdk.missing_library("snowflake", "snowflake-connector-python") from None
        self._routes.open()
        reference = self._settings.optional_text("passphrase")
        passphrase = self._credential(reference) if reference else None
        text = self._credential(self._settings.text("private_key"))
        self._key = await asyncio.to_thread(load_key, text, passphrase)

    async def close(self) -> None:
        """Forget the key."""
        self._key = None

    async def test(self) -> str:
        """Sign in, which succeeds even without access to the warehouse, database or schema."""
        kinds = ("role", "warehouse", "database", "schema")
        sql = "SELECT " + ", ".join(f'CURRENT_{kind.upper()}() AS "{kind}"' for kind in kinds)
        async with self.session() as session:
            (current,) = await asyncio.to_thread(session.run, sql)
        for kind in kinds:
            if not current[kind]:
                name = self._account.context.get(kind, "that is the user's default")
                raise sdk.refused(
                    f"the {kind} {name} does not exist, or the role {current['role']} lacks USAGE "
                    f"on it; correct the connection's `{kind}`, or grant the privilege",
                    "not_allowed",
                )
        return "signed in with " + ", ".join(f"{kind} {current[kind]}" for kind in kinds)

    @contextlib.asynccontextmanager
    async def session(self, call: sdk.CallContext | None = None) -> AsyncIterator["Session"]:
        """Provide a session, and end it even if a thread still uses it."""
        if self._key is None:
            raise sdk.not_open()
        from molecule.connectors.snowflake._session import Session
        from molecule.connectors.snowflake._transport import Transport

        loop = asyncio.get_running_loop()

        def report(route: drivers.HttpRoute, size_bytes: int) -> None:
            if call is not None and not loop.is_closed():
                count = partial(call.report_sent, route.host, route.port, size_bytes=size_bytes)
                loop.call_soon_threadsafe(count)

        session = Session(self._account, self._key, partial(Transport, self._routes, report))
        try:
            yield session
        finally:
            await asyncio.shield(asyncio.to_thread(session.close))

    @contextlib.asynccontextmanager
    async def open_table(
        self, name: str, call: sdk.CallContext
    ) -> AsyncIterator[warehouses.TableTarget]:
        """Give access to a table of the connection's database."""
        context = self._account.context
        table = TableName.parse(name, resolve(context["database"]), resolve(context["schema"]))
        async with self.session(call) as session:
            from molecule.connectors.snowflake._table import SnowflakeTable

            yield SnowflakeTable(table, session)
