"""Build a connector on a vendor's database driver, as the `snowflake` connector is."""

from molecule.connectors.sql.encoded_bytes import restore_bytes
from molecule.connectors.sql.statement import parameter_values
from molecule.connectors.support.http_routes import ROUTE_FIELDS, HttpRoute, HttpRoutes
from molecule.connectors.support.pools.settings import SESSIONS_MAX
from molecule.model.types.exact_number import ExactNumber, exact_integer

__all__ = [
    "ROUTE_FIELDS",
    "SESSIONS_MAX",
    "ExactNumber",
    "HttpRoute",
    "HttpRoutes",
    "exact_integer",
    "parameter_values",
    "restore_bytes",
]
