"""Connect to a broker that has several addresses, such as a cluster or a standby pair."""

from collections.abc import Awaitable, Callable, Mapping
from dataclasses import replace
from typing import Final

from molecule.component.config import Config
from molecule.component.spec import Field
from molecule.connector_base.support.brokers import Address, read_address, read_servers
from molecule.connector_base.support.pools.logins import BROKER_TURN_S, paced_login
from molecule.connector_base.support.target_errors import refused
from molecule.model.effect import ErrorClass
from molecule.model.errors import InvalidConfig, StepError

FAILOVER_SERVERS: Final = Field.texts(
    "Other addresses of the same broker or cluster, each as `HOST:PORT`. If one "
    "address does not answer, the next is tried with the same user and TLS "
    "settings. An outbound allow list must contain all of them.",
    required=False,
)
"""The connection field `failover_servers`."""


class BrokerAddresses:
    """The addresses in `url` and `failover_servers`. `current` is the one to try first."""

    def __init__(self, settings: Config, ports: Mapping[str, int]) -> None:
        url = settings.text("url")
        if url.startswith("failover:") or url.count("://") > 1:
            raise InvalidConfig("url: must be one URL; list other addresses in `failover_servers`")
        self.current = first = read_address(settings, ports)
        has_others = settings.texts("failover_servers")
        others = read_servers(settings, "failover_servers") if has_others else ()
        addresses = (replace(first, host=each.host, port=each.port) for each in others)
        self._all = list(dict.fromkeys((first, *addresses)))

    @property
    def shown(self) -> str:
        """All addresses, for an error message."""
        return " or ".join(each.shown for each in self._all)

    async def connect[Connection](
        self, open_at: Callable[[Address], Awaitable[Connection]]
    ) -> Connection:
        """Call `open_at` with each address until one connects. Raises `StepError`.

        Only a transient error leads to the next address, so a wrong password is tried once.
        """
        start = self._all.index(self.current)
        order = self._all[start:] + self._all[:start]
        problems = []
        for address, following in zip(order, [*order[1:], order[0]], strict=True):
            try:
                async with paced_login(address.shown, turn_s=BROKER_TURN_S):
                    connection = await open_at(address)
            except BaseException as error:
                # Also on a cancellation: a silent address may use up the caller's whole timeout.
                self.current = following
                is_transient = (
                    isinstance(error, StepError)
                    and error.error_class is ErrorClass.TRANSIENT_DEFINITE
                )
                if not is_transient or len(order) == 1:
                    raise
                problems.append(f"{address.shown}: {error}")
            else:
                self.current = address
                return connection
        raise refused("; ".join(problems), "unreachable", ErrorClass.TRANSIENT_DEFINITE)
