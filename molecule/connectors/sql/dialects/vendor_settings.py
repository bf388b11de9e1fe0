"""The connection settings that only SQL Server or Oracle has."""

from collections.abc import Callable
from dataclasses import dataclass, field
from typing import Final

from molecule.component.config import Config
from molecule.component.spec import Field
from molecule.model.errors import InvalidConfig

_SQLSERVER: Final = {
    "login": Field.choice(
        "SQL Server only. `kerberos` is a Windows login with the node's Kerberos "
        "ticket. `entra_service_principal` takes the URL's user as the client ID and "
        "`password` as its secret. `entra_managed_identity` uses the node's Azure "
        "identity. Defaults to a SQL login. Kerberos needs a ticket from `kinit` and "
        "the server's full DNS name. For a user-assigned identity, the URL's user is "
        "its client ID. NTLM is not supported.",
        ("kerberos", "entra_service_principal", "entra_managed_identity"),
        required=False,
    ),
    "certificate_host": Field.text(
        "SQL Server only. Host name in the server's certificate, if it differs from the URL's.",
        required=False,
    ),
    "multi_subnet_failover": Field.boolean(
        "SQL Server only. Try all addresses of an availability group's listener at once."
    ),
}
_ORACLE: Final = {
    "sid": Field.boolean("Oracle only. The URL ends with a SID instead of a service name."),
    "wallet": Field.text(
        "Oracle only. Path of the folder that holds `ewallet.pem`, for mutual TLS.", required=False
    ),
    "wallet_password": Field.credential("Oracle only. Password of the wallet's private key."),
}
_BY_SCHEME: Final = (("sqlserver://", _SQLSERVER), ("oracle://", _ORACLE))
FIELDS: Final = {
    name: declared.only_for(url=f"{scheme}*")
    for scheme, fields in _BY_SCHEME
    for name, declared in fields.items()
}


@dataclass(frozen=True, slots=True)
class VendorSettings:
    """The values of `FIELDS`."""

    login: str | None = None
    certificate_host: str | None = None
    multi_subnet_failover: bool = False
    sid: bool = False
    wallet: str | None = None
    wallet_password: str | None = field(default=None, repr=False)

    @classmethod
    def of(cls, settings: Config, credential: Callable[[str], str]) -> VendorSettings:
        """Read the settings. Raises `InvalidConfig` for one that the database would ignore."""
        values = {name: settings.anything(name) for name in FIELDS if name in settings}
        for scheme, names in _BY_SCHEME:
            for name in filter(values.get, names):
                if not settings.text("url").startswith(scheme):
                    raise InvalidConfig(f"{name}: requires a url that starts with {scheme}")
        if values.get("wallet_password"):
            values["wallet_password"] = credential(values["wallet_password"])
        return cls(**values)
