"""The client protocol for steps that send notifications."""

from collections.abc import Mapping
from typing import Protocol

from molecule.model.naming.ids import EffectKey


class NotificationClient(Protocol):
    """The cluster client used by `notify`. The cluster delivers notifications through a route.

    Repeating a call with the same effect key stores only one notification. Raises `StepError` if
    the cluster rejects the request.
    """

    async def notify(
        self,
        route: str,
        *,
        severity: str,
        title: str,
        text: str,
        labels: Mapping[str, str],
        effect_key: EffectKey,
    ) -> None:
        """Return once a majority has stored the notification, so that it survives failures."""
        ...
