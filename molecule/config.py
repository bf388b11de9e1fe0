"""The configuration of a node: identity, folders, peers, timings and limits.

This module does no I/O. Entry points build `NodeConfig` from the parsed file and the `MOLECULE_*`
environment variables. Every limit in the product is a named field of `Limits`, and every protocol
duration is a field of `Timing`.
"""

from collections.abc import Mapping
from typing import Annotated, Any, Final, Literal, Self

from pydantic import (
    AliasChoices,
    AliasGenerator,
    ConfigDict,
    Field,
    field_validator,
    model_validator,
)

from molecule.model.settings.backup_settings import BackupSettings
from molecule.model.settings.expression_and_watchdog_limits import ExpressionLimits, WatchdogLimits
from molecule.model.settings.hybrid_settings import HubSettings, SiteSettings
from molecule.model.settings.network_settings import NetworkSettings
from molecule.model.settings.oidc_settings import OidcSettings
from molecule.model.settings.storage_settings import Headroom, Retention, Settings
from molecule.model.settings.telemetry_settings import TelemetrySettings
from molecule.model.settings.vault_settings import VaultSettings

NODE_NAME: Final = r"^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$"
Name = Annotated[str, Field(pattern=NODE_NAME)]

FORMER_LIMIT_NAMES: Final = {
    "documents_missing_reported_max": "documents_missing_told_max",
    "gateway_response_ms": "door_answer_ms",
    "gateway_retry_ms": "door_repeat_ms",
    "gateway_wait_for_leader_ms": "door_wait_for_leader_ms",
    "stale_commands_recorded_max": "late_words_told_max",
    "timeline_iterations_max": "rounds_told_max",
    "volatile_steps_recorded_max": "volatile_steps_told_max",
    "worker_command_ms_max": "worker_word_ms_max",
}
"""The name that each renamed limit had in release 0.2.0. Both names are accepted."""
_MAY_BE_ZERO: Final = frozenset(
    {"cpu_slice_ms", "volatile_grace_ms", "volatile_sample_every", "volatile_steps_recorded_max"}
)
"""Limits for which 0 means "none" and cannot be mistaken for "unlimited"."""


class Timing(Settings):
    """Protocol durations in milliseconds. The `relaxed` profile multiplies them by four."""

    election_min_ms: int = Field(300, ge=50)
    election_max_ms: int = Field(600, ge=100)
    step_down_ms: int = Field(600, ge=100)
    raft_keepalive_ms: int = Field(100, ge=10)
    heartbeat_ms: int = Field(250, ge=20)
    lease_ms: int = Field(2500, ge=500)
    lease_margin_ms: int = Field(250, ge=50)
    link_ping_ms: int = Field(500, ge=50)
    link_silence_ms: int = Field(2000, ge=200)
    link_redial_max_ms: int = Field(1000, ge=50)

    def scaled(self, factor: int) -> "Timing":
        """Return a copy with every duration multiplied by `factor`."""
        return Timing(**{name: value * factor for name, value in self.model_dump().items()})

    @model_validator(mode="after")
    def _ordered(self) -> Self:
        if self.election_min_ms >= self.election_max_ms:
            raise ValueError("election_min_ms must be less than election_max_ms")
        if self.heartbeat_ms * 3 > self.lease_ms:
            raise ValueError("lease_ms must be at least three times heartbeat_ms")
        return self


def _former_name(name: str) -> str:
    return FORMER_LIMIT_NAMES.get(name, name)


def _accepted_names(name: str) -> str | AliasChoices:
    return AliasChoices(name, _former_name(name)) if name in FORMER_LIMIT_NAMES else name


class Limits(Settings, ExpressionLimits, WatchdogLimits):
    """Limits on waits, queues, retries and sizes. A rejection names the field it exceeded."""

    # Limits are serialized under their former names, because those are protobuf field names and
    # JSON keys that nodes of release 0.2.0 read.
    model_config = ConfigDict(
        alias_generator=AliasGenerator(
            validation_alias=_accepted_names, serialization_alias=_former_name
        ),
        populate_by_name=True,
        serialize_by_alias=True,
    )

    submission_body_bytes_max: int = 8 * 1024 * 1024
    submissions_per_batch_max: int = 1000
    documents_per_submission_max: int = 100_000
    payload_inline_bytes_max: int = 16 * 1024
    document_bytes_max: int = 64 * 1024 * 1024
    package_bytes_max: int = 16 * 1024 * 1024
    idempotency_key_length_max: int = 256
    concurrency_key_length_max: int = 256
    track_fields_max: int = 16
    track_value_length_max: int = 256
    reason_length_max: int = 1024
    pending_executions_max: int = 1_000_000
    pending_per_process_max: int = 500_000
    dedup_keys_max: int = 200_000
    dedup_window_ms: int = 3_600_000
    dedup_window_ms_min: int = 10_000
    dedup_window_ms_max: int = 30 * 86_400_000
    waiters_max: int = 10_000
    wait_ms_max: int = 60_000
    entry_commands_max: int = 1_200
    entry_commands_gathered_max: int = 300
    entry_bytes_max: int = Field(4 * 1024 * 1024, le=4 * 1024 * 1024)
    proposals_queued_max: int = 50_000
    forward_requests_max: int = 4
    session_messages_max: int = 20_000
    heartbeats_remembered_max: int = 64
    read_index_ms_max: int = 3_000
    report_ms_max: int = 30_000
    death_report_call_ms_max: int = 3_000
    hand_over_ms_max: int = 1_000
    stop_drain_ask_ms_max: int = 1_500
    stop_drain_ms_max: int = 8_000
    drain_ms_default: int = 60_000
    drain_ms_max: int = 86_400_000
    clock_offset_ms_max: int = 2_000
    """A voter whose clock differs from the median by more than this raises an alert and does not
    lead.
    """
    drain_plan_items_max: int = 1_000
    change_members_ms_max: int = 10_000
    join_token_ms_default: int = 3_600_000
    join_token_ms_max: int = 604_800_000
    short_lived_node_kept_ms: int = 3_600_000
    documents_missing_reported_max: int = 10_000
    documents_missing_ms_max: int = 10_000
    worker_command_ms_max: int = 60_000
    worker_reply_ms_max: int = 60_000
    worker_late_step_ms_max: int = 600_000
    worker_messages_max: int = 50_000
    packages_cached_max: int = 256
    metric_process_labels_max: int = 200
    page_size_max: int = 1_000
    timeline_rows_per_execution_max: int = 2_000
    timeline_iterations_max: int = 10
    """Iterations of a `repeat` whose steps appear in the timeline. Later ones record only
    errors.
    """
    timeline_text_length_max: int = 2_000
    trigger_error_length_max: int = 300
    stale_commands_recorded_max: int = 20
    dead_letters_per_execution_max: int = 1_000
    intents_open_per_execution_max: int = 1_000
    undo_per_execution_max: int = 1_000
    intent_age_ms_max: int = 1_000
    """If a `once` request has not been sent this long after its intent, the intent is committed
    again before the request is sent.
    """
    flush_rows_max: int = 6_000
    flush_interval_ms: int = 300
    flush_slice_rows: int = 256
    apply_slice_ms: int = 5
    plan_commands_per_round_max: int = 256
    plan_nodes_not_chosen_max: int = 16
    gateway_wait_for_leader_ms: int = 15_000
    connection_test_ms_max: int = 5_000
    gateway_response_ms: int = 1_000
    gateway_retry_ms: int = 100
    probe_ms_max: int = 2_000
    http_requests_max: int = 12_000
    submissions_in_flight_max: int = Field(
        512,
        description=(
            "Maximum number of unanswered submission requests on one gateway while work is "
            "queueing. Once it has been reached for half a second, further submissions get 429."
        ),
    )
    cpu_slice_ms: int = Field(
        10,
        ge=0,
        le=100,
        description=(
            "Time slice that the node process, the gateway and the workers request under Linux's "
            "batch scheduling policy. 0 keeps the default policy, which responds sooner on a "
            "machine that other programs keep busy."
        ),
    )
    event_streams_max: int = 500
    http_header_bytes_max: int = 32 * 1024
    http_header_ms_max: int = 10_000
    http_body_ms_max: int = 30_000
    http_small_body_bytes_max: int = 256 * 1024
    http_idle_ms_max: int = 75_000
    http_stop_ms_max: int = 5_000
    http_bind_ms_max: int = 3_000
    listeners_kept_ms: int = 1_000
    callers_paced_max: int = 100_000
    answers_per_resolution_max: int = 1_000
    files_per_package_max: int = 10_000
    filter_length_max: int = 512
    worker_start_ms_max: int = 30_000
    own_workers_max: int = 4
    worker_memory_bytes_max: int = 4 * 1024 * 1024 * 1024
    own_worker_memory_bytes_max: int = 2 * 1024 * 1024 * 1024
    worker_memory_sample_ms: int = 100
    operation_timeout_default_ms: int = 30_000
    expression_result_bytes_max: int = 16 * 1024 * 1024
    yaml_bytes_max: int = 2 * 1024 * 1024
    yaml_depth_max: int = 50
    yaml_events_max: int = 200_000
    steps_per_process_max: int = 500
    paths_per_step_max: int = 50
    call_depth_max: int = 8
    dispatch_depth_max: int = 16
    """Maximum length of a chain of executions that dispatch one another."""
    findings_max: int = 100
    wait_in_worker_ms_max: int = 2_000
    awaited_per_execution_max: int = 1_000
    gate_wait_ms_max: int = 4_000
    gate_asked_again_ms: int = 1_000
    gate_attempts_kept_max: int = 10_000
    gate_waiting_seen_per_round_max: int = 256
    signals_per_execution_max: int = 1_000
    approval_show_bytes_max: int = 16 * 1024
    approval_comment_length_max: int = 1_000
    table_rows_max: int = 50_000
    table_row_bytes_max: int = 4 * 1024
    tables_bytes_max: int = 16 * 1024 * 1024
    claims_max: int = 100_000
    queue_items_max: int = 50_000
    queue_item_bytes_max: int = 64 * 1024
    queues_bytes_max: int = 64 * 1024 * 1024
    collection_bytes_max: int = 1024 * 1024
    credential_bytes_max: int = 16 * 1024
    credentials_bytes_max: int = 1024 * 1024
    cache_entries_max: int = 10_000
    cache_bytes_max: int = 64 * 1024 * 1024
    signal_body_bytes_max: int = 1024 * 1024
    retry_attempts_max: int = 100
    retry_default_max: int = 5
    retry_default_first_ms: int = 250
    retry_default_cap_ms: int = 10_000
    retry_after_ms_max: int = 3_600_000
    effects_per_checkpoint_max: int = 500
    work_per_checkpoint_ms_max: int = 10_000
    """A checkpoint is written once steps have run this long in total, which limits the work that a
    crash repeats.
    """
    step_timeout_ms: int = 30_000
    schedule_missed_max: int = 1_000
    staged_rows_max: int = 50_000
    staged_bytes_max: int = 64 * 1024 * 1024
    document_small_bytes_max: int = 8 * 1024
    document_puts_queued_max: int = 1_000
    document_reads_max: int = 8
    document_digests_per_call_max: int = 10_000
    document_pin_ms: int = 3_600_000
    document_put_ms_max: int = 10_000
    document_get_ms_max: int = 10_000
    document_learner_ms_max: int = 500
    document_repairs_max: int = 4
    document_repair_every_ms: int = 5_000
    document_collect_every_ms: int = 600_000
    documents_damaged_max: int = 100
    purge_slice_executions_max: int = 100
    purge_command_executions_max: int = 500
    purge_pages_max: int = 512
    storage_full_pause_ms: int = 500
    snapshot_chunk_bytes_max: int = 2 * 1024 * 1024
    link_queue_bytes_max: int = 32 * 1024 * 1024
    link_batch_bytes_max: int = 1024 * 1024
    rpc_message_bytes_max: int = 24 * 1024 * 1024
    rpc_metadata_bytes_max: int = 128 * 1024
    rpc_calls_max: int = 10_000
    speculative_run_ms_max: int = 1_000
    """A run that precedes its submission's commit is abandoned after this long."""
    volatile_executions_max: int = Field(
        64,
        ge=1,
        le=10_000,
        description="Maximum number of concurrent volatile executions on this node.",
    )
    volatile_tries_max: int = Field(3, ge=1, le=10)
    volatile_bytes_max: int = Field(8 * 1024 * 1024, ge=64 * 1024, le=12 * 1024 * 1024)
    volatile_grace_ms: int = Field(300, ge=0, le=5_000)
    volatile_steps_recorded_max: int = Field(50, ge=0, le=100)
    volatile_sample_every: int = Field(
        100,
        ge=0,
        le=1_000_000,
        description=(
            "Record one in this many volatile executions, and every failed one. 1 records all, "
            "and 0 records only dry runs."
        ),
    )
    volatile_records_max: int = Field(
        50,
        ge=1,
        le=1_000,
        description=("Maximum number of volatile execution records in one report from a node."),
    )
    volatile_record_bytes_max: int = Field(4 * 1024, ge=512, le=4 * 1024)
    volatile_report_ms: int = Field(1_000, ge=100, le=60_000)

    @model_validator(mode="before")
    @classmethod
    def _one_name_each(cls, values: Any) -> Any:
        if isinstance(values, Mapping):
            for name, former in FORMER_LIMIT_NAMES.items():
                if name in values and former in values:
                    message = f"{name} and its former name {former} are both set; remove {former}"
                    raise ValueError(message)
        return values


class Peer(Settings):
    """The ID and internal address of a voter."""

    id: Name
    rpc: str = Field(description="The host:port of the voter's internal gRPC port.")


class TlsFiles(Settings):
    """Paths of PEM files. The certificate's SPIFFE URI must name this cluster and this node."""

    ca: str
    certificate: str
    key: str


class NodeConfig(Settings):
    """The configuration of one node. Relative paths start at the configuration file's folder."""

    cluster: Name = "molecule"
    id: Name
    data: str
    rpc: str = "127.0.0.1:7400"
    http: str = "127.0.0.1:7443"
    rpc_listen: str = Field(
        "", description="Address to bind instead of `rpc`, such as 0.0.0.0:7400."
    )
    http_listen: str = Field(
        "", description="Address to bind instead of `http`, such as 0.0.0.0:7443."
    )
    public_url: str = Field(
        "",
        pattern=r"^(https?://[^\s?#]+)?$",
        description=(
            "URL at which people reach the cluster, such as that of a load balancer. Alerts link "
            "to the runbooks there. Default: `https://` and this node's `http`."
        ),
    )
    peers: tuple[Peer, ...] = Field(
        (),
        description=(
            "All voters (the nodes that take part in Raft consensus), including this node. "
            "Leave the list empty for a single-node cluster."
        ),
    )
    role: Literal["voter", "worker"] = Field(
        "voter",
        description=(
            "The node's role. A `voter` takes part in Raft consensus. A `worker` node "
            "has no vote, Raft log or cluster state, and its `peers` lists only the "
            "voters."
        ),
    )
    join: bool = Field(
        False,
        description=(
            "Whether this node joins an existing cluster. If so, `peers` lists "
            "members of that cluster."
        ),
    )
    witness: bool = Field(
        default=False,
        description=(
            "Whether this voter is a [witness](../hybrid/two-servers.md), which votes and stores "
            "all data but runs no work."
        ),
    )
    labels: dict[str, str] = Field({})
    zone: str = ""
    slots: int = Field(
        128, ge=1, le=10_000, description="Maximum number of concurrent executions on this node."
    )
    workers: int = Field(1, ge=1, le=64)
    tls: TlsFiles
    http_tls: TlsFiles | None = Field(
        None, description="TLS files for the HTTPS API. Default: the same files as `tls`."
    )
    ca_key: str | None = Field(
        None,
        description=(
            "Path of the PEM key of the CA in `tls.ca`. A node that has this key signs "
            "the certificates of joining nodes."
        ),
    )
    master_key: str | None = Field(
        None,
        pattern="^(env|file):.",
        description=(
            "The key that encrypts the credentials stored in the cluster, given as env:NAME "
            "or file:PATH."
        ),
    )
    vault: VaultSettings | None = Field(
        None,
        description=(
            "The Vault or OpenBao server that unwraps `master_key` and holds the secrets of "
            "`vault:` references."
        ),
    )
    credentials_from: tuple[Annotated[str, Field(pattern="^(env:.|file:/)")], ...] = Field(
        (),
        description=(
            "Prefixes from which connections may read `env:` and `file:` "
            "credentials, such as `env:APP_` and `file:/run/secrets`. If empty, any "
            "source is allowed except the node's own files and keys."
        ),
    )
    admin_token_file: str = Field(
        description=("Path of the file that contains the SHA-256 digest (hex) of the admin token.")
    )
    oidc: OidcSettings | None = Field(
        None, description="See [single sign-on](../access/single-sign-on.md#settings)."
    )
    client_ca: str | None = Field(
        None,
        description=(
            "PEM file of the CAs that issue client certificates for listeners with `auth: mtls`. "
            "If set, the HTTPS port asks every client for an optional certificate."
        ),
    )
    metrics_require_token: bool = Field(
        default=False,
        description="Whether `/metrics` needs a token with the permission `metrics.read`.",
    )
    hub: HubSettings | None = Field(
        None, description="Makes the cluster a hub. Set it on every voter."
    )
    site: SiteSettings = SiteSettings()
    timing_profile: Literal["normal", "relaxed"] = "normal"
    timing: Timing = Timing()
    limits: Limits = Limits()
    headroom: Headroom = Headroom()
    retention: Retention = Retention()
    backup: BackupSettings | None = None
    log_level: Literal["debug", "info", "warning", "error"] = "info"
    log_format: Literal["json", "text"] = "json"
    telemetry: TelemetrySettings = TelemetrySettings()
    network: NetworkSettings = Field(
        NetworkSettings(), description="See [network probes](../hybrid/network.md#settings)."
    )

    @field_validator("limits")
    @classmethod
    def _nothing_unlimited(cls, limits: Limits) -> Limits:
        small = [name for name, value in limits if value < 1 and name not in _MAY_BE_ZERO]
        if small:
            message = f"{', '.join(small)} must be at least 1; limits cannot be disabled"
            raise ValueError(message)
        return limits

    @model_validator(mode="after")
    def _self_among_peers(self) -> Self:
        if self.join and self.role == "worker":
            raise ValueError(
                "`join` cannot be used with `role: worker`, because a worker node "
                "never becomes a voter"
            )
        if self.join or self.role == "worker":
            if not self.peers or self.id in {peer.id for peer in self.peers}:
                message = (
                    "with `join` or `role: worker`, peers must list cluster members "
                    "and must not include this node"
                )
                raise ValueError(message)
            return self
        if self.peers and self.id not in {peer.id for peer in self.peers}:
            message = f"peers must include this node ({self.id})"
            raise ValueError(message)
        if len({peer.id for peer in self.peers}) != len(self.peers):
            raise ValueError("peers lists the same node more than once")
        if len(self.peers) % 2 == 0 and self.peers:
            message = (
                f"peers lists {len(self.peers)} voters: use 1, 3, 5 or 7, because an "
                "even number adds no fault tolerance"
            )
            raise ValueError(message)
        return self

    @model_validator(mode="after")
    def _witness_has_other_voters(self) -> Self:
        if self.witness and self.role == "worker":
            raise ValueError("`witness` cannot be used with `role: worker`: a witness is a voter")
        if self.witness and self.voters == (self.id,):
            raise ValueError(
                "a witness runs no work, so it cannot be the only voter: list the other voters "
                "in `peers`, or remove `witness`"
            )
        return self

    @property
    def voters(self) -> tuple[str, ...]:
        """The sorted IDs of all voters, or only this node's ID if no peers are configured."""
        return tuple(sorted(peer.id for peer in self.peers)) or (self.id,)

    @property
    def effective_timing(self) -> Timing:
        """The durations after applying the timing profile."""
        return self.timing.scaled(4) if self.timing_profile == "relaxed" else self.timing
