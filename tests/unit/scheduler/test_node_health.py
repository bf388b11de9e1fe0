"""An unhealthy node is taken out of service, unless the cluster would be worse off without it."""

import pytest

from molecule.cluster.state.command_outcome import Applied
from molecule.config import Limits, Timing
from molecule.model.naming.ids import Epoch
from molecule.model.runtime.disk_usage import DiskPressure
from molecule.node.clocks.cluster_clock import ClusterClock
from molecule.node.leader.decisions import LeaderCore
from molecule.node.monitoring.health_monitor import HealthMonitor
from molecule.scheduler.stalled_voters import Stall, unready_reason
from molecule.telemetry.metrics.node_metrics import NodeMetrics
from molecule.wire.v1 import peer_pb2 as p
from tests.unit.cluster.builders import Replica

VOTERS = ("n1", "n2", "n3")
SYMPTOMS = {
    "workers": ({"error": "exit code 1"}, "it cannot start workers (exit code 1)"),
    "disk": ({"free_mib": 40}, "its disk is full (40 MiB free)"),
    "clock": ({"offset_ms": 86_400_000}, "its clock is 86,400 s ahead"),
}
FULL = SYMPTOMS["disk"][0]
each_cause = pytest.mark.parametrize("cause", SYMPTOMS)


class Cluster:
    """Three voters, as their leader n1 sees them. It is also the monitor's Raft group."""

    def __init__(self):
        self.replica = Replica(nodes=0)
        for name in VOTERS:
            self.replica.register(name, voter=True)
        self.state = self.replica.state
        self.now_ms = 0
        self.replies = {}
        self.last_verdict = {}
        self.transfers = []
        self.stored = {}
        self.silent = set()
        self.metrics = NodeMetrics(software="0", limits=Limits())
        self.elect()
        self.monitor = HealthMonitor(
            me="n1",
            state=lambda: self.state,
            health=lambda: self.core.health if self.core else None,
            clock=ClusterClock(VOTERS),
            group=self,
            metrics=self.metrics,
            stalled=self.stalled,
        )

    def elect(self):
        self.core = LeaderCore(Epoch(self.state.epoch), Timing(), voters=lambda: VOTERS)

    def voters_alive(self):
        return tuple(name for name in VOTERS if name not in self.silent)

    def stored_indexes(self):
        return dict.fromkeys(VOTERS, self.state.index) | self.stored

    def stalled(self):
        return dict(self.last_verdict)

    def lags(self):
        return {"n2": 0, "n3": 0}

    def transfer_leadership(self, to=None):
        self.transfers.append(to)

    def beat(self, name, *, error="", free_mib=900, offset_ms=0, slow_sync_ms=0):
        node = self.state.nodes[name]
        heartbeat = p.Heartbeat(
            life=node.life,
            incarnation=node.incarnation,
            worker_start_error=error,
            slow_sync_ms=slow_sync_ms,
            disk=p.Heartbeat.Disk(total_bytes=1000 * 2**20, available_bytes=free_mib * 2**20),
        )
        answer = self.core.handle_heartbeat(
            self.state,
            heartbeat,
            node=name,
            at_us=self.now_ms * 1000,
            cluster_time_ms=0,
            clock_offset_ms=offset_ms,
        )
        reply = self.replies[name] = answer.messages[0].heartbeat
        if not reply.keeps_stalled_voters:
            self.last_verdict = {
                voter.node: Stall(voter.cause, voter.detail) for voter in reply.stalled_voters
            }
        for planned in self.core.health.plan(self.state, VOTERS):
            outcome = self.replica.say(set_node_health=planned.command.set_node_health)
            assert isinstance(outcome, Applied)

    def run(self, seconds=5, **symptoms):
        for _ in range(seconds):
            self.now_ms += 1_000
            for name, node in self.state.nodes.items():
                if node.is_up:
                    self.beat(name, **symptoms.get(name, {}))
            self.monitor.check()

    def out_of_service(self):
        return {
            name: node.health_cause for name, node in self.state.nodes.items() if node.health_cause
        }

    def exported(self):
        return self.metrics.render().decode()


@each_cause
def test_an_unhealthy_node_is_out_of_service_until_it_has_recovered(cause):
    cluster, (symptom, detail) = Cluster(), SYMPTOMS[cause]
    cluster.run(n2=symptom)
    assert cluster.out_of_service() == {"n2": cause}
    assert not cluster.state.nodes["n2"].is_schedulable
    assert [reply.unhealthy for reply in cluster.replies.values()] == ["", detail, ""]
    assert cluster.replies["n1"].headroom_level == DiskPressure.ROOMY
    assert f'molecule_node_unhealthy{{cause="{cause}",peer="n2"}} 1.0' in cluster.exported()
    assert cluster.transfers == []
    cluster.run(4)
    assert cluster.out_of_service() == {"n2": cause}
    cluster.run(2)
    assert cluster.state.nodes["n2"].is_schedulable
    assert cluster.replies["n2"].unhealthy == ""
    assert "molecule_node_unhealthy{" not in cluster.exported()


@each_cause
def test_an_unhealthy_leader_hands_over_to_a_healthy_voter(cause):
    cluster = Cluster()
    cluster.run(n1=SYMPTOMS[cause][0], n2=FULL)
    assert cluster.transfers == ["n3"]


@each_cause
def test_if_all_are_unhealthy_all_stay_in_service_and_are_named(cause):
    cluster = Cluster()
    cluster.run(**dict.fromkeys(VOTERS, SYMPTOMS[cause][0]))
    assert (cluster.out_of_service(), cluster.transfers) == ({}, [])
    assert cluster.exported().count("molecule_node_unhealthy{") == 3


def test_a_disk_that_fills_never_closes_the_healthy_majority_even_briefly():
    cluster = Cluster()
    cluster.run()
    cluster.beat("n2", **FULL)
    assert cluster.replies["n2"].headroom_level == DiskPressure.ROOMY


def test_a_second_full_disk_rejects_submissions_and_returns_the_first_node():
    cluster = Cluster()
    cluster.run(n2=FULL)
    cluster.run(n2=FULL, n3=FULL)
    assert cluster.out_of_service() == {}
    assert cluster.replies["n1"].headroom_level == DiskPressure.NO_SUBMISSIONS


def test_a_full_disk_counts_while_the_majority_needs_its_voter():
    cluster = Cluster()
    cluster.run(n2=FULL)
    cluster.state.nodes["n3"].is_up = False
    cluster.run(n2=FULL)
    assert cluster.out_of_service() == {}
    assert cluster.replies["n1"].fullest_node == "n2"


def test_work_goes_to_the_only_node_that_can_start_workers():
    cluster, broken = Cluster(), SYMPTOMS["workers"][0]
    cluster.run(n1=broken, n2=broken)
    assert cluster.out_of_service() == {"n1": "workers", "n2": "workers"}


def test_the_last_node_that_may_take_work_stays_in_service():
    cluster = Cluster()
    cluster.state.nodes["n1"].is_draining = cluster.state.nodes["n3"].witness = True
    cluster.run(n2=SYMPTOMS["clock"][0])
    assert cluster.out_of_service() == {}


@each_cause
def test_a_new_leader_keeps_the_verdict(cause):
    cluster, symptom = Cluster(), SYMPTOMS[cause][0]
    cluster.run(n2=symptom)
    cluster.elect()
    for name in ("n2", "n1", "n3"):
        cluster.beat(name, **(symptom if name == "n2" else {}))
        assert cluster.out_of_service() == {"n2": cause}
        assert cluster.replies[name].headroom_level == DiskPressure.ROOMY


def test_a_delayed_heartbeat_or_a_small_offset_is_not_a_wrong_clock():
    cluster = Cluster()
    for _ in range(3):
        cluster.run(3, n1={"offset_ms": -5_000})
        cluster.run(1)
    cluster.run(n1={"offset_ms": 2_000}, n2={"offset_ms": None})
    assert (cluster.out_of_service(), cluster.transfers) == ({}, [])
    assert 'name="clock_offset"} 0.0' in cluster.exported()


def test_a_wrong_clock_raises_one_alarm_and_only_the_leader_reports_it():
    cluster = Cluster()
    cluster.run(9, n3={"offset_ms": -60_000})
    assert 'molecule_alarms_total{name="clock_offset"} 1.0' in cluster.exported()
    cluster.core = None
    cluster.monitor.check()
    assert "molecule_node_unhealthy{" not in cluster.exported()


def test_every_node_learns_of_a_slow_disk_and_of_its_recovery():
    cluster = Cluster()
    cluster.run(2, n3={"slow_sync_ms": 5_020})
    assert cluster.stalled() == {"n3": ("slow_disk", "its disk is slow (a sync takes 5.0 s)")}
    cluster.run(7)
    assert cluster.stalled() == {}


def test_two_full_disks_are_stalled_although_both_stay_in_service():
    cluster = Cluster()
    cluster.run(n2=FULL, n3=FULL)
    assert cluster.out_of_service() == {}
    assert [stall.cause for stall in cluster.stalled().values()] == ["full_disk"] * 2


def test_a_voter_lags_only_if_it_lacks_an_old_entry():
    cluster = Cluster()
    for _ in range(20):
        cluster.stored["n3"] = cluster.state.index - 20_000 * (cluster.now_ms > 3_000)
        cluster.state.index += 10_000
        cluster.run(1)
        assert cluster.stalled() == {}, "it is three busy seconds behind"
    cluster.run(5)
    assert cluster.stalled()["n3"].cause == "lag"
    cluster.stored.clear()
    cluster.run(2)
    assert cluster.stalled() == {}


def test_a_reconnect_in_an_idle_cluster_is_no_lag():
    cluster = Cluster()
    cluster.run(7)
    cluster.stored["n3"] = 0
    cluster.run(7)
    assert cluster.stalled() == {}


def test_a_voter_may_be_silent_briefly_but_not_for_long():
    cluster = Cluster()
    for _ in range(3):
        for silent, seconds in (({"n2"}, 4), (set(), 1)):
            cluster.silent = silent
            cluster.run(seconds)
            assert cluster.stalled() == {}
    cluster.silent = {"n2"}
    cluster.run(6)
    assert list(cluster.stalled()) == ["n2"]


def test_a_new_leader_never_forgets_a_voter_that_still_lags():
    cluster = Cluster()
    cluster.stored["n3"] = 0
    cluster.run(7)
    cluster.elect()
    for _ in range(10):
        cluster.run(1)
        assert list(cluster.stalled()) == ["n3"]


def test_a_slow_voter_is_unready_only_while_the_others_can_commit():
    slow = Stall("slow_disk", "its disk is slow")
    assert unready_reason("n3", {"n3": slow}, voters=VOTERS, live=VOTERS) == slow.detail
    assert not unready_reason("n2", {"n3": slow}, voters=VOTERS, live=VOTERS)
    assert not unready_reason("n3", {"n3": slow}, voters=VOTERS, live=("n1", "n3"))
    assert not unready_reason("n3", {"n2": slow, "n3": slow}, voters=VOTERS, live=VOTERS)
