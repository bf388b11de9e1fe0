"""Tell the outage of a target from the failure of one request.

A request that always times out or breaks its connection must not hold back all other work. The
connector's own test therefore has to confirm every failure that could have either cause.
"""

from typing import Final

from molecule.engine.protocol.events import RequestFailed
from molecule.engine.protocol.instructions import PerformRequest
from molecule.model.effect import ErrorClass
from molecule.worker.network import reach_tests
from molecule.worker.runtime.opened_process import OpenedProcess

_TEST_S: Final = 5
_TRANSIENT: Final = (ErrorClass.TRANSIENT_DEFINITE, ErrorClass.TRANSIENT_UNKNOWN)
_SERVICE_UNAVAILABLE: Final = "http_503"
_MAY_BE_OUTAGE: Final = frozenset({"http_502", "http_504", "not_ready", "unavailable"})


async def unreachable_connection(
    item: PerformRequest, opened: OpenedProcess, event: RequestFailed
) -> str:
    """Return the connection whose outage made the request fail, or an empty string."""
    failure, names = event.failure, item.step.connections
    if failure.error_class not in _TRANSIENT or failure.is_login_rejected:
        return ""
    if failure.code == _SERVICE_UNAVAILABLE:
        return names[0]
    is_suspected = failure.code in _MAY_BE_OUTAGE or reach_tests.suggests_unreachable(failure.code)
    # The connector of an extension may have its own codes.
    if is_suspected or not event.sent:
        for name in names:
            result = await reach_tests.run(opened, name, _TEST_S, needs_ready=True)
            if result.HasField("reached") and not result.reached:
                return name
    return ""
