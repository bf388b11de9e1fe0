"""The settings that release 0.8.0 serialized for a child process or a backup still open."""

import json

from molecule.config import Limits, NodeConfig


def test_limits_are_read_under_their_former_names():
    tls = {"ca": "a", "certificate": "b", "key": "c"}
    limits = {"door_answer_ms": 7, "late_words_told_max": 8, "deployed_processes_max": None}
    settings = {"id": "n1", "data": "d", "tls": tls, "admin_token_file": "t", "limits": limits}
    config = NodeConfig.from_supervisor(json.dumps(settings))
    assert config.limits == Limits(gateway_response_ms=7, stale_commands_recorded_max=8)
    assert NodeConfig.from_supervisor(config.model_dump_json()) == config
