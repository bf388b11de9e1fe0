"""Query alerts and silences."""

from collections.abc import Callable, Mapping, Sequence

from molecule.cluster.state.cluster_state import ClusterState
from molecule.cluster.views import alert_views
from molecule.model.errors import InvalidInput, NotFound
from molecule.model.operations.alerts import GET_ALERT, LIST_ALERTS
from molecule.node.access import visibility
from molecule.node.operation_handlers import View, handles_read


class AlertQueries:
    """Reads alerts and silences."""

    def __init__(self, state: Callable[[], ClusterState]) -> None:
        self._state = state

    @handles_read(LIST_ALERTS)
    async def alerts(self, _name: str, query: Mapping[str, str]) -> View:
        """Return the firing alerts and the silences. With `all`, include resolved alerts."""
        state = self._state()
        return {
            "items": visible_alerts(state, include_resolved=query.get("all") == "true"),
            "silences": _with_visible_labels(alert_views.list_silences(state)),
            "next": None,
        }

    @handles_read(GET_ALERT)
    async def alert(self, name: str, _query: Mapping[str, str]) -> View:
        """Return one alert by id, or by name if only one alert with that name is firing."""
        state = self._state()
        return alert_views.alert_view(state, state.alerts.fired[resolve_alert_id(state, name)])


def visible_alerts(state: ClusterState, *, include_resolved: bool) -> list[View]:
    """Return the alerts that the caller may see."""
    return _with_visible_labels(alert_views.list_alerts(state, include_resolved=include_resolved))


def _with_visible_labels(views: Sequence[View]) -> list[View]:
    return [view for view in views if visibility.includes_labels(view["labels"])]


def resolve_alert_id(state: ClusterState, name: str) -> str:
    """Return the id of the alert with this id or name."""
    fired = state.alerts.fired
    if name in fired:
        return name
    matching_ids: Sequence[str] = [
        alert.id for alert in fired.values() if alert.name == name and alert.is_firing
    ]
    if len(matching_ids) > 1:
        raise InvalidInput(
            f"{len(matching_ids)} alerts named {name} are firing: specify one by its id"
        )
    if not matching_ids:
        raise NotFound(f"no alert named {name} is firing, and no alert has this id")
    return matching_ids[0]
