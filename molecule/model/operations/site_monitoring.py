"""Define the API operations that show the sites of a hub."""

from molecule.model.operations.base import ReadOperation
from molecule.model.operations.scopes import Scope

LIST_SITES = ReadOperation("sites", permission="site.list", scope=Scope.FILTERED, redact=False)
GET_SITE = ReadOperation("site", permission="site.read", scope=Scope.FILTERED, redact=False)
LIST_SITE_EXECUTIONS = ReadOperation(
    "site_executions", permission="site.read", scope=Scope.FILTERED, redact=False
)
LIST_SITE_ALERTS = ReadOperation(
    "site_alerts", permission="site.read", scope=Scope.FILTERED, redact=False
)
LIST_SITE_USAGE = ReadOperation(
    "site_usage", permission="site.read", scope=Scope.FILTERED, redact=False
)
