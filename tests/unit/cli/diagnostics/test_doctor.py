"""Each finding of `molecule doctor`: what is wrong, where, and the command that helps."""

from collections.abc import Mapping
from types import SimpleNamespace
from typing import Any

import pytest

from molecule.cli.client.doctor_finding import Finding
from molecule.cli.diagnostics import doctor, top_rendering
from molecule.supervisor.node_supervisor import EXIT_RESTART
from tests.unit.cli.conftest import Shell
from tests.unit.cli.healthy_cluster import DAY_MS, GB, NOW_MS, HealthyCluster

WELL = {"prod/shop": [{"node": "n1", "result": "ok", "error": ""}]}


def findings_by_subject(
    healthy: HealthyCluster, tests: Mapping[str, Any] = WELL
) -> dict[str, Finding]:
    """By what they are about; what is well left out."""
    result = doctor.run_checks(healthy.snapshot(), tests)
    return {one.about: one for one in result if one.level != "ok"}


def only_finding(healthy: HealthyCluster, tests: Mapping[str, Any] = WELL) -> Finding:
    (one,) = findings_by_subject(healthy, tests).values()
    return one


def test_a_healthy_cluster_has_no_fault_and_says_what_was_looked_at() -> None:
    result = doctor.run_checks(HealthyCluster().snapshot(), WELL)
    assert {one.level for one in result} == {"ok"}
    assert {one.about for one in result} >= {
        *("leader", "links", "clocks", "certificates", "software", "n1", "growth"),
        *("trigger prod/orders", "executions", "targets"),
    }


def test_a_node_that_does_not_answer_is_named_with_the_reason() -> None:
    healthy = HealthyCluster()
    healthy.probe_errors["n3"] = "Connection refused"
    one = only_finding(healthy)
    assert (one.level, one.about) == ("fault", "n3")
    assert "Connection refused" in one.told


@pytest.mark.parametrize(
    ("voters", "level"),
    [(["n1"], "note"), (["n1", "n2"], "note"), (["n1", "n2", "n3"], "fault")],
)
def test_few_voters_are_a_choice_and_few_that_are_left_a_fault(
    voters: list[str], level: str
) -> None:
    healthy = HealthyCluster()
    healthy.cluster["cluster"] |= {"voters": voters, "may_lose_voters": 0}
    one = only_finding(healthy)
    assert (one.about, one.level) == ("leader", level)
    assert "can lose 0 voters" in one.told
    assert ("molecule cluster join" in one.then) is (level == "note")


@pytest.mark.parametrize(
    ("cause", "fix"), [("full_disk", "free space"), ("slow_disk", "DiskSlow"), ("lag", "network")]
)
def test_with_all_voters_up_it_names_the_stalled_one_and_advises_no_start(
    cause: str, fix: str
) -> None:
    healthy = HealthyCluster()
    healthy.cluster["cluster"]["may_lose_voters"] = 0
    healthy.cluster["cluster"]["nodes"][2] |= {"stalled": "the detail", "stall_cause": cause}
    findings = findings_by_subject(healthy)
    assert findings["leader"].then == "see the findings on n3; until then, restart no other voter"
    assert "the detail" in findings["n3"].told
    assert fix in findings["n3"].then


def test_a_slow_disk_is_named_without_the_leaders_verdict() -> None:
    healthy = HealthyCluster()
    healthy.metrics["n2"] += "molecule_storage_slow_sync_seconds 5.0\n"
    one = only_finding(healthy)
    assert (one.about, "its disk is slow (a sync takes 5.0 s)" in one.told) == ("n2", True)


def test_without_a_leader_it_says_how_many_voters_are_needed() -> None:
    healthy = HealthyCluster()
    healthy.probe_errors |= {"n2": "timed out", "n3": "timed out"}
    healthy.metrics["n1"] = "molecule_raft_has_leader 0.0\n"
    one = findings_by_subject(healthy)["leader"]
    assert one.told == "no leader, so no work is accepted; 1 of 3 voters are reachable"
    assert one.then.startswith(
        "start voters until 2 of n1, n2, n3 are running; if their disks are lost"
    )


def test_with_one_node_that_never_saw_a_cluster_it_still_answers() -> None:
    healthy = HealthyCluster()
    healthy.probe_errors |= {"n1": "refused", "n2": "refused", "n3": "refused"}
    healthy.cluster = {"cluster": {}}
    result = findings_by_subject(healthy, {})
    assert set(result) == {"n1", "n2", "n3", "leader"}


def test_a_gap_that_one_voter_alone_has_is_told_with_its_name() -> None:
    healthy = HealthyCluster()
    healthy.metrics["n2"] += "molecule_conservation_gap 1.0\n"
    one = only_finding(healthy)
    assert (one.level, one.about) == ("fault", "n2")
    assert one.told == "unaccounted for in this node's state: 1 accepted execution"


def test_workers_without_a_lease_are_told_apart_from_those_that_crashed() -> None:
    healthy = HealthyCluster()
    healthy.metrics["n2"] += 'molecule_worker_restarts_total{reason="SIGALRM"} 4.0\n'
    healthy.metrics["n3"] += 'molecule_worker_restarts_total{reason="SIGSEGV"} 1.0\n'
    result = findings_by_subject(healthy)
    assert result["n2"].told.startswith("4 workers stopped themselves because their lease expired")
    assert result["n3"].told == "workers that died since the node started: 1 from SIGSEGV"


def test_a_node_that_the_watchdog_emptied_waits_for_somebody() -> None:
    healthy = HealthyCluster()
    healthy.cluster["cluster"]["nodes"][1]["drain_actor"] = "watchdog:n1"
    assert "molecule node undrain n2" in only_finding(healthy).then


def test_a_link_that_is_cut_one_way_is_found_where_it_is_cut() -> None:
    healthy = HealthyCluster()
    healthy.nodes["n2"]["checkup"]["links"]["n3"] = False
    one = only_finding(healthy)
    assert one.about == "n2 → n3"
    assert "nc -vz n3 7400" in one.then


@pytest.mark.parametrize(
    ("left_days", "level"), [(2, "fault"), (20, "note")], ids=["at once", "soon"]
)
def test_a_certificate_that_ends(left_days: int, level: str) -> None:
    healthy = HealthyCluster()
    (item,) = healthy.nodes["n2"]["certificates"]["items"]
    item["expires_at_ms"] = NOW_MS + left_days * DAY_MS
    one = only_finding(healthy)
    assert (one.level, one.about, one.then) == (level, "n2", "molecule ca status")


def test_a_clock_that_is_off_and_files_that_run_out() -> None:
    healthy = HealthyCluster()
    healthy.metrics["n1"] = healthy.metrics["n1"].replace("-0.004", "-3.2")
    healthy.nodes["n3"]["checkup"]["descriptors_max"] = 50
    result = findings_by_subject(healthy)
    assert result["n2"].told == "clock is 3.2 s behind"
    assert result["n3"].told == "the node process has 45 of 50 allowed files open"


def test_disk_growth_is_reported_with_the_time_left_and_the_largest_writer() -> None:
    healthy = HealthyCluster()
    (growth,) = [
        one for one in doctor.run_checks(healthy.snapshot(), WELL) if one.about == "growth"
    ]
    assert growth.told == "executions add 10.0 GB per day; prod/orders accounts for 90%"
    for name in healthy.nodes:
        healthy.metrics[name] = healthy.metrics[name].replace("8e+10", "9e+9")
    result = findings_by_subject(healthy)["n1"]
    assert result.level == "fault"
    assert result.told == (
        "4.0 GB of disk space available, enough for 10 h at the current rate; "
        "prod/orders writes the most"
    )
    assert 9 * GB > 5 * GB, "five of a hundred are never used"


@pytest.mark.parametrize(
    ("change", "level", "words"),
    [
        ({"state": "waiting", "node": ""}, "fault", "not running: no node can run it"),
        ({"state": "paused", "paused_by": "user:anna"}, "note", "paused by user:anna"),
        ({"state": "held", "node": ""}, "note", "since the cluster was restored"),
        ({"state": "failing", "last_error": "no such folder"}, "fault", "no such folder"),
    ],
    ids=["dead", "paused", "held", "failing"],
)
def test_orders_stopped_arriving(change: dict[str, Any], level: str, words: str) -> None:
    healthy = HealthyCluster()
    healthy.cluster["triggers"]["items"][0] |= change
    one = only_finding(healthy)
    assert (one.level, one.about) == (level, "trigger prod/orders")
    assert words in one.told


@pytest.mark.parametrize(
    ("actor", "command"),
    [
        ("node:upgrade", "molecule upgrade preflight"),
        ("node:upgrade-review", "molecule process resume orders --environment prod"),
        ("user:anna", "molecule process resume orders --environment prod"),
    ],
)
def test_a_paused_process_names_the_command_that_ends_its_pause(actor: str, command: str) -> None:
    healthy = HealthyCluster()
    pause = {"paused": True, "paused_by": actor, "pause_reason": "why"}
    healthy.cluster["processes"]["items"][0] |= pause
    assert only_finding(healthy).then.startswith(command)


def test_no_orders_is_no_fault_and_says_since_when() -> None:
    healthy = HealthyCluster()
    healthy.cluster["triggers"]["items"][0]["last_success_at_ms"] = NOW_MS - 7_200_000
    result = {one.about: one for one in doctor.run_checks(healthy.snapshot(), WELL)}
    one = result["trigger prod/orders"]
    assert (one.level, one.told) == ("ok", "running on n2, last success: 2 h ago")


@pytest.mark.parametrize(
    ("made_h", "proved_h", "level"), [(0, 0, "note"), (30, 30, "fault"), (2, 0, "note")]
)
def test_is_the_backup_good(made_h: int, proved_h: int, level: str) -> None:
    healthy = HealthyCluster()
    at_s = {
        name: (NOW_MS / 1000 - hours * 3600) * bool(hours)
        for name, hours in (("success", made_h), ("verified", proved_h))
    }
    healthy.metrics["n2"] = healthy.metrics["n2"].partition("molecule_backup")[0] + "".join(
        f"molecule_backup_last_{name}_timestamp_seconds {value}\n" for name, value in at_s.items()
    )
    one = only_finding(healthy)
    assert (one.about, one.level) == ("backup", level)


@pytest.mark.parametrize(
    ("minutes", "every", "level"), [(5, 1, "ok"), (30, 1, "fault"), (30, 60, "ok")]
)
def test_the_age_of_the_log_archive_is_judged_against_its_interval(
    minutes: int, every: int, level: str
) -> None:
    """`every`: so many minutes, the log is archived."""
    healthy = HealthyCluster()
    healthy.nodes["n2"]["checkup"]["log_every_ms"] = every * 60_000
    at_s = NOW_MS / 1000 - minutes * 60
    healthy.metrics["n3"] += f"molecule_backup_log_archived_timestamp_seconds {at_s}\n"
    result = {one.about: one for one in doctor.run_checks(healthy.snapshot(), WELL)}["backup"]
    assert result.level == level
    assert f"archived up to {minutes} min ago" in result.told


def test_executions_in_doubt_and_new_dead_letters_are_reported() -> None:
    healthy = HealthyCluster()
    healthy.cluster["cluster"]["counts"] |= {"IN_DOUBT": 400}
    healthy.cluster["deadletters?state=open&limit=1000"] = {
        "items": [{"process": "orders", "at_ms": NOW_MS - 1_000}] * 7
    }
    result = findings_by_subject(healthy)
    assert result["executions"].told.startswith("400 in doubt")
    assert result["process orders"].told == "7 new dead letters in the last hour"


def test_a_target_that_only_one_node_cannot_reach() -> None:
    tests = {
        "prod/shop": [
            {"node": "n1", "result": "ok", "error": ""},
            {"node": "n2", "result": "failed", "error": "no route to host"},
        ]
    }
    one = only_finding(HealthyCluster(), tests)
    assert one.told == "target system unreachable from n2: no route to host"
    assert one.then == "molecule connection test shop --environment prod"


def test_an_open_breaker_and_an_override_are_reported() -> None:
    healthy = HealthyCluster()
    (shop,) = healthy.cluster["connections"]["items"]
    healthy.cluster["connections"]["items"] = [
        shop | {"breaker_state": "open", "waiting": 5},
        shop | {"connection": "bank", "steered": "pause"},
    ]
    result = findings_by_subject(healthy)
    assert result["connection prod/shop"].told == "circuit breaker is open, 5 waiting"
    assert result["connection prod/bank"].level == "note"


def test_a_node_lacks_a_library_that_a_deployed_process_needs() -> None:
    healthy = HealthyCluster()
    files = {"processes/orders.yaml": "steps: [{id: a, type: kafka.publish}]"}
    healthy.cluster["environments/prod/files"] = {"files": files}
    healthy.nodes["n3"]["checkup"]["extras_missing"] = ["kafka", "redis"]
    one = only_finding(healthy)
    assert one.about == "n3"
    assert (
        one.then
        == "on that machine, install Molecule again with the `kafka` extra, from the same wheel, "
        "git URL or checkout, for example `pip install 'PATH[kafka]'`, then restart the node"
    )


def test_the_command_ends_with_1_when_nobody_answers(shell: Shell) -> None:
    result = shell.run("doctor")
    assert result.code == 1
    assert "FAULT" in result.stdout


def test_top_counts_executions_per_second_and_lists_trouble() -> None:
    before, after = HealthyCluster(), HealthyCluster()
    after.metrics["n1"] = after.metrics["n1"].replace("100.0", "140.0").replace("} 10.0", "} 12.0")
    speeds = top_rendering.rates(after.snapshot(at_ms=NOW_MS + 2_000), before.snapshot())
    assert speeds == {"orders": (21.0, 1.0)}
    after.cluster["triggers"]["items"][0] |= {"state": "waiting"}
    after.cluster["alerts"] = {"items": [{"name": "NoLeader", "text": "nobody leads"}]}
    assert list(top_rendering.problems(after.snapshot())) == [
        "alert NoLeader: nobody leads",
        "trigger prod/orders: waiting",
    ]


def test_is_the_partner_slow_or_are_we() -> None:
    before, after = HealthyCluster(), HealthyCluster()
    of = '{environment="prod",connection="shop"}'
    for healthy, count, total in ((before, 10, 1.0), (after, 14, 9.0)):
        for name in ("n1", "n2"):
            healthy.metrics[name] += (
                f"molecule_connection_request_duration_seconds_count{of} {count}\n"
                f"molecule_connection_request_duration_seconds_sum{of} {total}\n"
            )
    assert top_rendering.connection_latencies(after.snapshot(), before.snapshot()) == {
        "prod/shop": (8.0, 2.0, 0.0)
    }
    assert top_rendering.connection_latencies(before.snapshot(), before.snapshot()) == {
        "prod/shop": (20.0, 0.1, 0.0)
    }


def test_a_node_that_was_started_anew_makes_no_answer_come_before_its_request() -> None:
    before, after = HealthyCluster(), HealthyCluster()
    of = '{environment="prod",connection="shop"}'
    counted = ((before, "n1", 50, 100.0), (before, "n2", 1, 1.0), (after, "n1", 2, 0.5))
    for healthy, name, count, total in (*counted, (after, "n2", 59, 6.5)):
        healthy.metrics[name] += (
            f"molecule_connection_request_duration_seconds_count{of} {count}\n"
            f"molecule_connection_request_duration_seconds_sum{of} {total}\n"
        )
    assert top_rendering.connection_latencies(after.snapshot(), before.snapshot()) == {
        "prod/shop": (60.0, 0.1, 0.0)
    }


def test_a_leader_that_was_started_anew_has_no_speed_yet() -> None:
    before, after = HealthyCluster(), HealthyCluster()
    after.metrics["n1"] = after.metrics["n1"].replace("100.0", "1.0")
    assert top_rendering.rates(after.snapshot(at_ms=NOW_MS + 2_000), before.snapshot()) == {}


def test_after_a_change_of_leader_there_is_no_speed_yet() -> None:
    before, after = HealthyCluster(), HealthyCluster()
    before.metrics["n1"], before.metrics["n2"] = before.metrics["n2"], before.metrics["n1"]
    assert top_rendering.rates(after.snapshot(at_ms=NOW_MS + 2_000), before.snapshot()) == {}


def test_top_prints_a_single_frame_without_a_terminal(
    shell: Shell, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("molecule.cli.diagnostics.top.pause", lambda _seconds: None)
    result = shell.run("top")
    assert result.code == 0, result.stderr
    assert "executions/s" in result.stdout


def test_a_voter_without_backup_settings_is_a_fault_if_others_have_them() -> None:
    healthy = HealthyCluster()
    for node, responses in healthy.nodes.items():
        responses["checkup"]["has_backup_settings"] = node != "n1"
    one = only_finding(healthy)
    assert (one.level, one.about) == ("fault", "n1")
    assert one.told == "has no `backup` settings, so backups depend on n2, n3"


def test_stale_state_is_reported_with_its_age_and_causes_no_advice() -> None:
    healthy = HealthyCluster()
    view = healthy.cluster["cluster"]
    view["nodes"][1]["drain_actor"] = "watchdog:n1"
    view["stale_view"] = {"node": "n1", "age_ms": 40_000, "reason": "it is cut off"}
    assert only_finding(healthy).told == "this view is 40 s old, because it is cut off"
    subjects = {one.about for one in doctor.run_checks(healthy.snapshot(), WELL)}
    assert not subjects & {"leader", "executions", "trigger prod/orders"}


def test_many_healthy_triggers_take_one_line(capsys: pytest.CaptureFixture[str]) -> None:
    healthy = [doctor.Finding("ok", f"trigger prod/p{n}", "running") for n in range(2_000)]
    failing = doctor.Finding("fault", "trigger prod/late", "failed")
    doctor.report_findings([failing, *healthy], doctor.SHARED)
    assert capsys.readouterr().out.splitlines() == [
        "FAULT  trigger prod/late: failed",
        "ok     triggers: 2,000 are running, listening or disabled",
    ]


def test_a_list_that_could_not_be_read_is_noted() -> None:
    healthy = HealthyCluster()
    del healthy.cluster["triggers"]
    assert [one.about for one in doctor._unread_lists(healthy.snapshot())] == ["triggers"]


@pytest.mark.parametrize(
    ("labels", "draining", "levels"),
    [
        ({"short-lived": "yes"}, True, []),
        ({"short-lived": "yes"}, False, ["note"]),
        ({}, True, ["fault"]),
    ],
)
def test_a_worker_pod_that_was_scaled_down_is_no_problem(labels, draining, levels):
    healthy = HealthyCluster()
    nodes = healthy.cluster["cluster"]["nodes"]
    gone = {"id": "w1", "up": False, "voter": False, "lost_at_ms": NOW_MS, "incarnation": 1}
    nodes.append({**nodes[0], **gone, "labels": labels, "draining": draining})
    assert [one.level for one in findings_by_subject(healthy).values()] == levels


def test_a_voter_with_a_damaged_keyed_store_is_replaced_instead_of_started():
    healthy = HealthyCluster()
    cluster = healthy.cluster["cluster"]
    cluster["nodes"][2] |= {"up": False, "damaged": True}
    cluster["may_lose_voters"] = 0
    found = findings_by_subject(healthy)
    assert "keyed store is damaged" in found["n3"].told
    assert "replace the voter" in found["n3"].then
    assert not any(one.then.startswith("start") for one in found.values())


def test_the_restart_after_receiving_a_snapshot_is_no_problem():
    healthy = HealthyCluster()
    healthy.metrics["n2"] += (
        f'molecule_node_restarts_total{{reason="exit code {EXIT_RESTART}"}} 1\n'
    )
    assert findings_by_subject(healthy) == {}


@pytest.mark.parametrize(
    ("metric", "runbook"),
    [("foreign_backups", "BackupsOfAnotherCluster"), ("restore_skipped", "RestoreSkipped")],
)
def test_a_cluster_that_runs_without_the_data_of_its_backups_is_a_fault(metric, runbook):
    healthy = HealthyCluster()
    healthy.metrics["n2"] += f"molecule_backup_{metric} 1.0\n"
    one = only_finding(healthy)
    assert (one.level, runbook in one.then) == ("fault", True)


def test_a_node_that_is_down_is_not_blamed_for_a_target():
    healthy = HealthyCluster()
    healthy.cluster["cluster"]["nodes"].append({"id": "w1", "up": False})
    healthy.cluster["connections"] = {"items": [{"environment": "prod", "connection": "shop"}]}
    items = [*WELL["prod/shop"], {"node": "w1", "result": "unavailable", "error": "no contact"}]
    client = SimpleNamespace(request=lambda _: SimpleNamespace(value={"items": items}))
    assert doctor._test_connections(client, healthy.snapshot()) == WELL
