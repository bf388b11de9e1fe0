"""Build a connector on a vendor's database driver, as the `snowflake` connector is."""

from molecule.connector_base.sql.encoded_bytes import restore_bytes
from molecule.connector_base.sql.statement import parameter_values
from molecule.connector_base.support.http_routes import ROUTE_FIELDS, HttpRoute, HttpRoutes
from molecule.connector_base.support.pools.settings import SESSIONS_MAX
from molecule.model.types.exact_number import ExactNumber, exact_integer
from molecule.support.sql_tokens import read as read_sql

__all__ = [
    "ROUTE_FIELDS",
    "SESSIONS_MAX",
    "ExactNumber",
    "HttpRoute",
    "HttpRoutes",
    "exact_integer",
    "parameter_values",
    "read_sql",
    "restore_bytes",
]
EXPERIMENTAL = ("read_sql",)
