"""`site policy set` has its whole effect or none, and the settings file always limits it."""

from fnmatch import fnmatchcase
from itertools import product

import pytest

from molecule.hybrid.policy import changes
from molecule.hybrid.policy.stored_policy import StoredPolicy, effective, settings_in
from molecule.hybrid.residency import Residency
from molecule.model.errors import Conflict, InvalidInput, WrongState
from molecule.model.settings.hybrid_settings import SiteSettings

FULL = {"policy": "full"}


def after(*commands, file=None, edited=None) -> Residency:
    """Return the policy after some commands, and then an edit of the file."""
    settings, stored = SiteSettings(**file or {}), StoredPolicy()
    for command in commands:
        stored = changes.apply(settings, stored, command)
    return Residency(effective(settings if edited is None else SiteSettings(**edited), stored))


def test_the_standard_policy_is_the_default():
    assert dict(after(FULL, {"policy": "standard"}).settings) == dict(SiteSettings())


def test_erasure_is_allowed_only_once_every_voter_can_read_that():
    full = changes.apply(SiteSettings(), StoredPolicy(), FULL)
    changes.require_readable(full, rules=13)
    with pytest.raises(WrongState, match="upgrade finalize"):
        changes.require_readable(full, rules=12)
    rest = changes.apply(SiteSettings(), StoredPolicy(), {**FULL, "remove": {"allow": ["erase"]}})
    changes.require_readable(rest, rules=12)


def test_an_environment_gets_no_power_over_the_whole_site():
    policy = after({**FULL, "environment": "test-*"})

    assert policy.allowed("test-1") == {"operate", "design"}
    assert policy.shares("payloads", "test-1")
    assert policy.shared("prod") == policy.shared() == policy.allowed("prod") == set()


def test_withholding_a_kind_withholds_it_in_every_environment():
    policy = after({**FULL, "environment": "test"}, {"remove": {"share": ["payloads"]}})

    assert (policy.shares("payloads", "test"), policy.shares("logs", "test")) == (False, True)


@pytest.mark.parametrize(
    ("first", "second"),
    [
        (FULL, {"environment": "prod", "remove": {"share": ["logs"]}}),
        (FULL, {"environment": "prod", "policy": "standard"}),
        ({**FULL, "environment": "*-eu"}, {"environment": "prod-*", "policy": "standard"}),
        ({}, {"remove": {"environments": ["prod"]}}),
        ({}, {"environment": "test", "add": {"allow": ["upgrade"]}}),
        ({}, {"environment": "test", "policy": "monitor"}),
    ],
)
def test_a_change_that_would_not_have_its_effect_is_refused(first, second):
    with pytest.raises(InvalidInput, match=r"would still permit|applies to the whole site"):
        after(first, second)


@pytest.mark.parametrize(
    ("file", "command"),
    [
        ({"share": []}, {"environment": "test", "add": {"share": ["logs"]}}),
        ({"per_environment": {"test": {"allow": ["design"]}}}, {"add": {"allow": ["design"]}}),
        ({"allow_control": False}, {"allow_control": True}),
        ({"environments": ["prod-?"]}, {"add": {"environments": ["prod-*"]}}),
    ],
)
def test_a_command_cannot_exceed_the_file(file, command):
    with pytest.raises(Conflict, match=f"the settings file has `site.{next(iter(file))}`"):
        after(command, file=file)


def test_narrowing_the_file_overrides_an_earlier_command():
    in_test = {**FULL, "environment": "test"}
    wide, drop_logs = {"share": ["logs", "payloads"]}, {"remove": {"share": ["logs"]}}

    assert after(FULL, edited={"share": ["logs"]}).shared() == {"logs"}
    assert after(in_test, edited={"share": []}).shared("test") == set()
    assert not after(FULL, edited={"allow_control": False}).settings.allow_control
    assert after(drop_logs, file=wide).shared() == {"payloads"}
    assert after(drop_logs, file=wide, edited={}).shared() == set()
    assert after(drop_logs, {"reset": True}, file=wide).shared() == {"logs", "payloads"}


def test_combined_patterns_match_no_name_that_either_side_refuses():
    patterns = ["*", "a*", "*b", "a?", "ab", "[ab]*", "*a*", "[!a]b", "?"]
    names = ["".join(letters) for size in (1, 2, 3) for letters in product("ab", repeat=size)]
    for wanted, limit in product(patterns, repeat=2):
        command = {"remove": {"environments": ["*"]}, "add": {"environments": [wanted]}}
        policy = after(command, edited={"environments": [limit]})
        both = {name for name in names if fnmatchcase(name, wanted) and fnmatchcase(name, limit)}
        included = set(filter(policy.includes, names))
        assert included == both if {"*", "ab"} & {wanted, limit} else included <= both


@pytest.mark.parametrize("exclude_defaults", [False, True])
def test_a_copy_of_the_settings_has_the_same_limits(exclude_defaults):
    copy = SiteSettings(share=()).model_dump_json(exclude_defaults=exclude_defaults)

    assert settings_in(SiteSettings.model_validate_json(copy)) == {"share"}
