"""The tasks that the design API hands to a worker, because they process users' text."""

from enum import StrEnum
from typing import Final


class Task(StrEnum):
    """The name of a task in a `DesignTask` message."""

    LIST_COMPONENTS = "list_components"
    LIST_USABLE_CONNECTIONS = "usable_connections"
    LINT = "lint"
    EVALUATE = "evaluate"
    PREVIEW_FILE = "preview_file"
    PREVIEW_SCHEDULE = "preview_schedule"
    LIST_IMPORTED = "list_imported"
    IMPORT_CONNECTOR = "import_connector"
    LIST_APPLICATIONS = "list_applications"
    ADD_APPLICATION = "add_application"
    DESCRIBE_TEMPLATE = "describe_template"
    RENDER_TEMPLATE = "render_template"
    IMPORT_BOOMI = "import_boomi"
    DESCRIBE_SCHEMAS = "describe_schemas"
    IMPORT_SCHEMA = "import_schema"
    RUN_DRAFT = "run_draft"
    TEST_DRAFT = "test_draft"
    RUN_STEP = "run_step"
    SEND_STEP = "send_step"
    READ_TRIGGER = "read_trigger"
    PLAN_SYNC_DRAFT = "plan_sync_draft"
    READ_SYNC_SIDE = "read_sync_side"
    CHECK_SYNC = "check_sync"
    DESCRIBE_CONNECTION = "describe_connection"
    DESCRIBE_SITE_SETTINGS = "describe_site_settings"
    CHECK_SITE_SETTINGS = "check_site_settings"
    LIST_SITE_DESTINATIONS = "list_site_destinations"
    CHECK_CONNECTION = "check_connection"
    REDEEM_CODE = "redeem_code"
    BUILD_TEST_CASE = "build_test_case"
    CHECK_TOOL_INPUT = "check_tool_input"
    REPLAY = "replay"
    REPLAY_TEST_CASE = "replay_test_case"
    PREVIEW_WRITES = "preview_writes"
    PREVIEW_INPUTS = "preview_inputs"
    CHECK_WATCHED_ROWS = "check_watched_rows"


REPLAY_TASKS: Final = frozenset(
    {
        Task.REPLAY,
        Task.REPLAY_TEST_CASE,
        Task.PREVIEW_WRITES,
        Task.PREVIEW_INPUTS,
        Task.CHECK_WATCHED_ROWS,
    }
)
"""The tasks that run in a worker for loads, so that they delay no caller."""
LIVE_TASKS: Final = frozenset(
    {
        Task.CHECK_CONNECTION,
        Task.REDEEM_CODE,
        Task.RUN_STEP,
        Task.SEND_STEP,
        Task.READ_TRIGGER,
        Task.PLAN_SYNC_DRAFT,
        Task.READ_SYNC_SIDE,
        Task.CHECK_SYNC,
        *REPLAY_TASKS,
    }
)
"""The tasks that call real systems, for which a worker receives the environment's credentials."""
