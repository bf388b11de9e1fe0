"""Define the `limits` section of a node's configuration.

The configuration reference is generated from each field's docstring and the `# ----` heading above
it. Operators should not need to change the limits under `Internal:`.
"""

from typing import Final

from pydantic import Field

from molecule.model.settings.batch_size import DEFAULT_BATCH_SIZE, BatchSize
from molecule.model.settings.storage_settings import Settings

FEW_DEAD_LETTERS: Final = 1_000
"""An execution may have this many dead letters whatever their share, and without batches."""


class Limits(Settings):
    """Limits on waits, queues, retries and sizes. A rejection names the field it exceeded."""

    # ---- Submissions
    submission_body_bytes_max: int = 8 * 1024 * 1024
    """Size of the body of a submission, a batch or a request to a listener."""
    submissions_per_batch_max: int = 1000
    """Submissions in one batch request."""
    documents_per_submission_max: int = 100_000
    """Documents in one submission."""
    document_bytes_max: int = 64 * 1024 * 1024
    """Size of one stored input, checkpoint or result."""
    payload_inline_bytes_max: int = 16 * 1024
    """Payloads up to this size travel in the Raft log. Larger ones are stored separately."""
    idempotency_key_length_max: int = 256
    """Characters in an idempotency key."""
    concurrency_key_length_max: int = 256
    """Characters in a concurrency key."""
    track_value_length_max: int = 256
    """Characters in one business key (`track`)."""
    pending_executions_max: int = 1_000_000
    """Unfinished executions in the cluster. Further submissions are rejected."""
    pending_per_process_max: int = 500_000
    """Unfinished executions of one process. Further submissions are rejected."""
    trigger_backlog_max: int = 200
    """Queued executions of one process at which its trigger stops pulling from its source."""
    trigger_batches_max: int = 4
    """Queued and running executions at which a trigger that batches stops pulling."""
    dedup_window_ms: int = 3_600_000
    """How long a finished execution's idempotency key is remembered, unless its process sets
    `dedup_window`.
    """
    listener_dedup_window_ms: int = 30 * 86_400_000
    """How long a listener's `dedup` key is remembered if its process appends or sends, and sets no
    `dedup_window`. If only `dedup_window_ms` is changed, that setting applies instead.
    """
    dedup_window_ms_min: int = 10_000
    """Shortest `dedup_window` that a process may set."""
    dedup_window_ms_max: int = 30 * 86_400_000
    """Longest `dedup_window` that a process may set."""
    dedup_keys_max: int = 200_000
    """Idempotency keys of finished executions in memory. Older ones move to the keyed store."""
    submissions_in_flight_max: int = 512
    """Unanswered submission requests on one gateway while work is queueing. After half a second at
    this limit, further submissions get 429.
    """

    # ---- HTTP API
    http_requests_max: int = 12_000
    """Requests that one gateway handles at once."""
    waiters_max: int = 10_000
    """Callers that wait for results on one node."""
    wait_ms_max: int = 60_000
    """Longest time that a request may wait for a result."""
    gateway_wait_for_leader_ms: int = 15_000
    """How long a request waits for a leader to be elected."""
    site_wait_for_hub_ms: int = 20_000
    """How long a site whose nodes were down waits for its hub before it starts managed work."""
    event_streams_max: int = 500
    """Open event streams on one node, such as those of consoles."""
    http_header_bytes_max: int = 32 * 1024
    """Size of a request's headers."""
    http_header_ms_max: int = 10_000
    """Time in which a client must send a request's headers."""
    http_body_ms_max: int = 30_000
    """Time in which a client must send a request's body."""
    http_idle_ms_max: int = 75_000
    """How long an idle connection stays open. Keep it above the load balancer's idle timeout."""
    http_stop_ms_max: int = 5_000
    """Time that a stopping gateway gets to send its last responses, after `stop_drain_ms_max`."""
    http_linger_ms: int = 2_000
    """How long a stopping node that has callers still accepts connections and keeps idle ones open.
    Keep it above the time that the load balancer needs to notice a failing `/readyz`.
    """
    http_small_body_bytes_max: int = 256 * 1024
    """Size of the body of an operator's request, such as a pause or a retry."""
    signal_body_bytes_max: int = 1024 * 1024
    """Size of a signal's body."""
    page_size_max: int = 1_000
    """Items in one page of a list."""
    filter_length_max: int = 512
    """Characters in a query parameter."""
    reason_length_max: int = 1024
    """Characters in an operator's `--reason`."""
    approval_comment_length_max: int = 1_000
    """Characters in an approver's comment."""
    answers_per_resolution_max: int = 1_000
    """In-doubt effects that one request may resolve individually."""

    # ---- Process definitions
    package_bytes_max: int = 16 * 1024 * 1024
    """Size of the files in one deployment, and of one packaged process version."""
    deployed_processes_max: int = 20_000
    """Deployed processes in all environments that run on this cluster."""
    enabled_triggers_max: int = 12_000
    """Enabled triggers in those environments. HTTP listeners do not count."""
    files_per_package_max: int = 10_000
    """Files in one deployment."""
    yaml_bytes_max: int = 2 * 1024 * 1024
    """Size of one YAML file."""
    yaml_depth_max: int = 50
    """Nesting depth of a YAML file."""
    yaml_events_max: int = 200_000
    """Parser events in one YAML file: about one for each key and each value."""
    steps_per_process_max: int = 500
    """Steps in a process, including those of the processes that it calls."""
    paths_per_step_max: int = 50
    """Named paths of one step."""
    call_depth_max: int = 8
    """Nesting depth of calls between processes."""
    track_fields_max: int = 16
    """Business keys (`track`) of one process."""
    template_braces_max: int = 100
    """Closing braces that the parser tries as the end of one `${...}` placeholder."""
    retry_attempts_max: int = 100
    """Largest `max` that a step's `retry` may set."""
    findings_max: int = 100
    """Validation errors that are reported at once."""

    # ---- Executions
    operation_timeout_default_ms: int = 30_000
    """Timeout of a connector operation that sets no `timeout`."""
    step_timeout_ms: int = 30_000
    """Timeout of a request from any other step that has no `timeout`."""
    retry_default_max: int = 5
    """Retries of a transient error by a step that sets no `retry`."""
    retry_default_first_ms: int = 250
    """Delay before the first default retry. Each later delay is twice as long."""
    retry_default_cap_ms: int = 10_000
    """Longest delay between default retries."""
    retry_after_ms_max: int = 3_600_000
    """Longest delay that a target system can request, as with `Retry-After`."""
    batch_rows: int = Field(default=DEFAULT_BATCH_SIZE.rows, ge=1)
    """Rows in one batch of a list. Results do not depend on it. A list has at most 16,384 batches,
    so small values are only for tests.
    """
    work_per_checkpoint_ms_max: int = 10_000
    """A checkpoint is written once steps have run this long in total, which limits the work that a
    crash repeats.
    """
    dead_letters_per_execution_max: int = 1_000_000
    """Dead letters of one execution. The execution fails as soon as it has more."""
    dead_letters_percent_max: int = Field(50, le=100)
    """An execution ends as FAILED if `on_error: dead_letter` has set aside more than 1,000
    documents, and more than this percentage of its longest list.
    """
    intents_open_per_execution_max: int = 1_000
    """`once` effects of one execution that are in flight or in doubt."""
    undo_per_execution_max: int = 1_000
    """Effects with an `undo` in one execution."""
    awaited_per_execution_max: int = 1_000
    """Other executions that one execution may wait for at once."""
    signals_per_execution_max: int = 1_000
    """Signals stored for one execution."""
    dispatch_depth_max: int = 16
    """Length of a chain of executions that start one another."""
    approval_show_bytes_max: int = 16 * 1024
    """Size of the value that an approval shows."""
    timeline_rows_per_execution_max: int = 2_000
    """Events in a timeline. A full timeline records little more than the outcome."""
    timeline_iterations_max: int = 10
    """Iterations of a `repeat` whose steps appear in the timeline. Later ones record only errors.
    """
    timeline_text_length_max: int = 2_000
    """Characters kept of each string in a timeline, including the output of `log` steps."""

    # ---- Expressions, scripts and schedules
    expression_ms_max: int = 1_000
    """CPU time of one evaluation of an expression."""
    expression_depth_max: int = 200
    """Recursion depth of an expression."""
    expression_steps_max: int = 1_000_000
    """Operations in one evaluation of an expression."""
    expression_items_max: int = 1_000_000
    """Items in a list that an expression builds."""
    expression_length_max: int = 32_768
    """Characters in an expression."""
    expression_result_bytes_max: int = 16 * 1024 * 1024
    """Size of an expression's result."""
    expression_digits_max: int = 100
    """Digits of a number in the decimal functions."""
    expression_function_bytes_max: int = 1024 * 1024
    """Size of a value in functions such as `$sha256`."""
    script_ms_max: int = 1_000
    """CPU time of one run of a script."""
    script_memory_bytes_max: int = 128 * 1024 * 1024
    """Memory of a script."""
    script_depth_max: int = 200
    """Recursion depth of a script."""
    script_length_max: int = 32_768
    """Characters in a script."""
    script_printed_bytes_max: int = 64 * 1024
    """Output that a script may print."""
    script_answer_ms_max: int = 30_000
    """Time in which a script's sandbox process must answer. Keep it above `script_ms_max`."""
    script_sandboxes_max: int = 3
    """Sandbox processes of one worker."""
    schedule_missed_max: int = 1_000
    """Times that a schedule fires at once when it catches up. The newest are kept."""

    # ---- Volatile executions
    volatile_executions_max: int = Field(64, ge=1, le=10_000)
    """Concurrent volatile executions on one node."""
    volatile_tries_max: int = Field(3, ge=1, le=10)
    """Attempts of a volatile execution whose worker or node is lost."""
    volatile_bytes_max: int = Field(8 * 1024 * 1024, ge=64 * 1024, le=12 * 1024 * 1024)
    """Data that one volatile execution or dry run may hold."""
    volatile_sample_every: int = Field(100, ge=0, le=1_000_000)
    """Record one in this many volatile executions, and every failed one. 1 records all, and 0
    records only dry runs.
    """
    volatile_steps_recorded_max: int = Field(50, ge=0, le=100)
    """Steps kept in the record of a volatile execution or dry run."""

    # ---- Tables, queues, caches and credentials
    table_rows_max: int = 50_000
    """Rows of one key table in memory. Further rows go to the keyed store."""
    table_row_bytes_max: int = 4 * 1024
    """Size of one row of a key table."""
    tables_bytes_max: int = 16 * 1024 * 1024
    """Size of an environment's key tables in memory. Further rows go to the keyed store."""
    claims_max: int = 100_000
    """Keys that the `dedup` steps of unfinished executions hold, apart from those of long lists.
    Above half this number, the keys of finished executions move to the keyed store.
    """
    stored_keys_max: int = 100_000_000
    """Keys in the keyed store on each voter's disk. At this limit, new keys are refused."""
    sync_history_bytes_max: int = 256 * 1024 * 1024
    """Compressed history of one record type of a sync. Above it, the oldest entries go early."""
    keyed_scan_every_ms: int = 86_400_000
    """Interval at which the voters scan their keyed stores and compare them."""
    queue_items_max: int = 50_000
    """Items in one queue, site outbox or site inbox."""
    queue_item_bytes_max: int = 64 * 1024
    """Size of one queue item, collected document or event for a site."""
    queues_bytes_max: int = 64 * 1024 * 1024
    """Total size of an environment's queues. Its site outboxes may use as much again."""
    collection_bytes_max: int = 1024 * 1024
    """Size of the documents that a `collect` step gathers for one key."""
    variables_bytes_max: int = 1024 * 1024
    """Total size of one execution's variables."""
    execution_caches_bytes_max: int = 128 * 1024 * 1024
    """Total size of the documents that `cache.add` keeps in one execution, plus 200 bytes each."""
    cache_entries_max: int = 10_000
    """Entries that `cache.put` keeps in one worker before older ones are evicted."""
    cache_bytes_max: int = 64 * 1024 * 1024
    """Total size of the entries that `cache.put` keeps in one worker."""
    credential_bytes_max: int = 16 * 1024
    """Size of one stored credential."""
    credentials_bytes_max: int = 1024 * 1024
    """Total size of the cluster's stored credentials."""

    # ---- Workers
    worker_memory_bytes_max: int = 4 * 1024 * 1024 * 1024
    """Memory of a shared worker. A worker that exceeds it is killed."""
    all_workers_memory_bytes_max: int = 256 * 1024 * 1024 * 1024
    """Memory of all shared workers of a node, beyond which the largest is killed."""
    worker_stall_ms_max: int = Field(30_000, ge=0)
    """How much longer than a lease a step may block its worker before the worker is killed."""
    worker_idle_ms_max: int = 120_000
    """How long a worker that was started on demand stays after it was last needed."""
    own_worker_memory_bytes_max: int = 2 * 1024 * 1024 * 1024
    """Memory of a worker that is dedicated to one execution, as with `isolation: process`."""
    own_workers_max: int = 4
    """Dedicated workers on one node."""
    worker_start_ms_max: int = 30_000
    """Time in which a new worker must start before it is replaced."""
    worker_reply_ms_max: int = 60_000
    """Time in which a worker must answer its node, as when it builds or tests a deployment."""
    cpu_slice_ms: int = Field(10, ge=0, le=100)
    """Time slice that a node's processes request under Linux's batch scheduling policy. 0 keeps the
    default policy, which responds sooner on a machine that other programs keep busy.
    """

    # ---- Cluster operations
    stop_drain_ms_max: int = 8_000
    """Time that a stopping or stuck node has to hand its work to other nodes, and to answer the
    callers that wait for a result.
    """
    drain_ms_default: int = 60_000
    """Timeout of a drain that sets none."""
    drain_ms_max: int = 86_400_000
    """Longest timeout that a drain may set."""
    join_token_ms_default: int = 3_600_000
    """Lifetime of a join token that sets none."""
    join_token_ms_max: int = 604_800_000
    """Longest lifetime of a join token."""
    short_lived_node_kept_ms: int = 3_600_000
    """How long a lost short-lived worker node, such as a scaled-down pod, stays listed."""
    clock_offset_ms_max: int = 2_000
    """A voter whose clock differs from the median by more than this raises an alert and does not
    lead.
    """
    connection_test_ms_max: int = 5_000
    """Timeout of a connection test or network probe."""
    probe_ms_max: int = 2_000
    """Time in which the node process must answer the gateway's health, metrics and token checks."""
    metric_process_labels_max: int = 200
    """Processes that get their own label value in metrics. The rest share one."""
    metric_problem_labels_max: int = Field(200, ge=0)
    """Further processes that a metric names while they have a problem, so that alerts name them."""
    watchdog_sync_ms: int = Field(100, ge=1)
    """A leader whose journal syncs take longer than this on average transfers leadership to a
    faster voter.
    """
    watchdog_sync_lasts_ms: int = Field(10_000, ge=1_000)
    """How long syncs must stay slower than `watchdog_sync_ms` before that transfer."""
    watchdog_stuck_ms: int = Field(120_000, ge=5_000)
    """A node counts as stuck if its executions make no progress for this long while those on other
    nodes do.
    """
    watchdog_stuck_min: int = Field(8, ge=3)
    """Stalled executions that a node must have before it counts as stuck."""
    watchdog_loop_ms: int = Field(30_000, ge=5_000)
    """A node process exits if its event loop is blocked for this long."""

    # ---- Internal: consensus and scheduling
    entry_commands_max: int = 1_200
    """Commands in one Raft log entry."""
    entry_commands_gathered_max: int = 300
    """Commands up to which separate proposals are combined into one entry."""
    entry_bytes_max: int = Field(4 * 1024 * 1024, le=4 * 1024 * 1024)
    """Size of one Raft log entry."""
    proposals_queued_max: int = 50_000
    """Commands that wait to be proposed or forwarded to the leader."""
    forward_requests_max: int = 4
    """Concurrent requests in which a node forwards submissions to the leader."""
    apply_slice_ms: int = 5
    """How long committed entries are applied before other tasks get a turn."""
    read_index_ms_max: int = 3_000
    """Timeout of a short query to another node, such as for the leader's commit index."""
    report_ms_max: int = 30_000
    """Time for which a node tries to commit a report, such as that of a finished backup."""
    change_members_ms_max: int = 10_000
    """Timeout of a request to the leader that changes the membership."""
    death_report_call_ms_max: int = 3_000
    """Timeout of one call in which a supervisor reports its node's death to a voter."""
    hand_over_ms_max: int = 1_000
    """How long a stopping leader waits for its leadership transfer."""
    stop_drain_ask_ms_max: int = 1_500
    """Timeout of one attempt by a stopping node to commit its drain."""
    drain_plan_items_max: int = 1_000
    """Executions, and triggers, that `node drain --plan` lists."""
    session_messages_max: int = 20_000
    """Messages that the leader queues for one node."""
    heartbeats_remembered_max: int = 64
    """Sent heartbeats whose late reply can still renew a node's lease."""
    plan_commands_per_round_max: int = 256
    """Commands that the scheduler issues in one iteration."""
    plan_nodes_not_chosen_max: int = 16
    """Nodes for which a placement records why they were not chosen."""
    stale_commands_recorded_max: int = 20
    """Stale writes of earlier attempts that one execution's timeline records."""

    # ---- Internal: gateway and RPC
    gateway_response_ms: int = 1_000
    """Time that the gateway allows the node process beyond a request's own deadline."""
    gateway_retry_ms: int = 100
    """Pause before the gateway repeats a request to the node process."""
    http_bind_ms_max: int = 3_000
    """How long a starting gateway waits for its port to become free."""
    listeners_kept_ms: int = 1_000
    """How long a gateway caches the list of listeners."""
    callers_paced_max: int = 100_000
    """Combinations of listener and client address that a gateway tracks for rate limiting."""
    link_queue_bytes_max: int = 32 * 1024 * 1024
    """Raft messages queued for one peer."""
    link_batch_bytes_max: int = 1024 * 1024
    """Size up to which queued messages are sent together."""
    rpc_message_bytes_max: int = 24 * 1024 * 1024
    """Size of one message between processes, nodes, or a hub and a site."""
    rpc_metadata_bytes_max: int = 128 * 1024
    """Size of a gRPC call's metadata."""
    rpc_calls_max: int = 10_000
    """Concurrent calls on one RPC server or stream."""

    # ---- Internal: workers and executions
    worker_command_ms_max: int = 60_000
    """Time for which a node tries to commit a worker's command."""
    worker_late_step_ms_max: int = 600_000
    """How long a stopped execution's worker waits for a running step to end."""
    worker_messages_max: int = 50_000
    """Messages that a node queues for one worker."""
    worker_memory_sample_ms: int = 100
    """Interval between checks of the workers' memory."""
    packages_cached_max: int = 50_000
    """Process versions and environment settings that a node caches for its workers."""
    packages_cached_bytes_max: int = 64 * 1024 * 1024
    """Total size of those versions and settings. Each worker keeps up to twice as much."""
    idle_processes_bytes_max: int = 16 * 1024 * 1024
    """Total size of the source files of the unused processes that a worker keeps compiled."""
    idle_process_kept_ms: int = 20 * 60_000
    """How long a worker keeps an unused process compiled."""
    trigger_error_length_max: int = 300
    """Characters kept of a trigger's last error."""
    intent_age_ms_max: int = 1_000
    """If a `once` request has not been sent this long after its intent, the intent is committed
    again before the request is sent.
    """
    intents_per_commit_max: int | None = None
    """Consecutive `once` requests of a list whose intents may share a commit, if the target
    responds within about 25 ms. A crash leaves all of them in doubt. If this is unset, only steps
    with [`verify` or `intents_per_commit`](bulk-loads.md#one-request-per-row) share commits.
    """
    effects_per_checkpoint_max: int = 500
    """Requests that a step sends between two checkpoints."""
    standby_wait_ms_max: int = 2_000
    """In protected mode, an effect waits this long for the standby. Its execution then releases
    its worker slot and waits until the standby is reachable.
    """
    standby_caller_wait_ms_max: int | None = None
    """If set, protected mode acknowledges a submission or a request to an HTTP listener only when
    the standby has it. After this long, the caller gets `outcome_unknown` and must retry.
    """
    wait_in_worker_ms_max: int = 2_000
    """Waits up to this long keep their worker slot. Longer ones release it."""
    server_sessions_max: int | None = None
    """The sessions that all workers together keep to one database server, over all environments
    and all connections that neither raise `pool` nor set `sessions_max`. Each worker may have four.
    The default is 60.
    """
    gate_wait_ms_max: int = 4_000
    """How long a request waits in its worker for a circuit breaker, rate limit or concurrency
    limit.
    """
    gate_asked_again_ms: int = 1_000
    """Interval at which a held request asks again while its execution does other work."""
    gate_attempts_kept_max: int = 10_000
    """Attempts that a node remembers as already admitted by one connection's rate limit."""
    gate_waiting_seen_per_round_max: int = 256
    """Executions waiting for one connection that the scheduler examines in one iteration."""
    speculative_run_ms_max: int = 1_000
    """A run that precedes its submission's commit is abandoned after this long."""
    speculative_read_ms_max: int = 250
    """After this long, a run that only reads has its submission committed, and then continues."""
    volatile_grace_ms: int = Field(300, ge=0, le=5_000)
    """Time that a node waits for a volatile execution's reply beyond its deadline."""
    volatile_records_max: int = Field(50, ge=1, le=1_000)
    """Records of volatile executions in one report from a node. More are dropped."""
    volatile_record_bytes_max: int = Field(4 * 1024, ge=512, le=4 * 1024)
    """Size above which the record of a volatile execution omits its steps."""
    volatile_report_ms: int = Field(1_000, ge=100, le=60_000)
    """Interval between a node's reports of volatile executions."""

    # ---- Internal: storage
    flush_interval_ms: int = 300
    """Interval at which changed state is written to the state store."""
    flush_rows_max: int = 6_000
    """Changed rows that cause such a write before the interval ends."""
    flush_slice_rows: int = 256
    """Changed rows that are encoded before other tasks get a turn."""
    staged_rows_max: int = 50_000
    """Has no effect. It is accepted so that existing configurations still load."""
    staged_bytes_max: int = 64 * 1024 * 1024
    """Has no effect. It is accepted so that existing configurations still load."""
    storage_full_pause_ms: int = 500
    """Pause before a write is repeated while the disk is full."""
    snapshot_chunk_bytes_max: int = 2 * 1024 * 1024
    """Size up to which rows are combined into one chunk of a snapshot."""
    document_small_bytes_max: int = 8 * 1024
    """Documents up to this size are stored in a database row instead of a file."""
    document_puts_queued_max: int = 1_000
    """Document writes that wait for the disk."""
    document_reads_max: int = 8
    """Threads for reading documents."""
    document_digests_per_call_max: int = 10_000
    """Documents that one call may ask about."""
    document_pin_ms: int = 3_600_000
    """How long a newly stored document is kept although nothing refers to it."""
    document_scrub_grace_ms: int = 30_000
    """How long a scrub spares a document that was stored just before it or a running execution."""
    document_put_ms_max: int = 10_000
    """Timeout for storing a document on other voters."""
    document_get_ms_max: int = 10_000
    """Timeout for fetching a document from another voter."""
    document_learner_ms_max: int = 500
    """How long a document write waits for joining nodes."""
    document_repairs_max: int = 4
    """Missing documents that a voter fetches at once."""
    document_repair_every_ms: int = 5_000
    """Interval between a voter's checks for missing documents."""
    document_collect_every_ms: int = 600_000
    """Interval between deletions of unreferenced documents while the disk has room."""
    documents_missing_reported_max: int = 10_000
    """Digests that a voter lists when it is asked which documents it lacks."""
    documents_missing_ms_max: int = 10_000
    """Timeout for asking a voter which documents it lacks."""
    documents_damaged_max: int = 100
    """Corrupt documents that are kept for inspection."""
    purge_command_executions_max: int = 500
    """Executions that one purge command covers."""
    purge_slice_executions_max: int = 100
    """Executions whose rows are deleted in one transaction."""
    purge_pages_max: int = 512
    """Free database pages that are returned to the file system at a time."""

    @property
    def batch_size(self) -> BatchSize:
        """The row counts that follow from `batch_rows`."""
        return BatchSize(self.batch_rows)
