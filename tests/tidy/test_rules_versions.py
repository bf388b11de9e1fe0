"""Only the state machine knows rules versions below the oldest live one, and only by name."""

import ast

from molecule.cluster.rules import replay_table
from molecule.cluster.state.cluster_state import OLDEST_LIVE_RULES
from tests.tidy.source import Source, assert_none, sources

TABLE = "molecule.cluster.rules.replay_table"
REPLAYING = ("molecule.cluster.", "molecule.migrations.")
OLD_RULES = {name: value for name, value in vars(replay_table).items() if name.isupper()}


def last_name(node):
    return node.attr if isinstance(node, ast.Attribute) else getattr(node, "id", "")


def is_number(node):
    return isinstance(node, ast.Constant) and type(node.value) is int and node.value > 1


def thresholds(source):
    """Yield each rules version that is written as a number, and each old one that is used live."""
    for node in ast.walk(ast.parse(source.text)):
        match node:
            case ast.Compare(left=left, comparators=others):
                sides = [left, *others]
                has_version = any(last_name(one) in ("rules", "rules_version") for one in sides)
                is_wrong = has_version and any(map(is_number, sides))
            case ast.AnnAssign(target=target, value=value) | ast.Assign([target], value):
                is_old = is_number(value) and value.value <= OLDEST_LIVE_RULES
                name = last_name(target)
                is_wrong = is_old and name.endswith("RULES") and name != "OLDEST_LIVE_RULES"
            case ast.keyword(arg="since" | "rules" | "rules_version", value=value):
                is_wrong = is_number(value) and value.value <= OLDEST_LIVE_RULES
            case ast.Attribute(value=ast.Name(id="replay_table"), attr=name):
                is_wrong = name in OLD_RULES and not source.module.startswith(REPLAYING)
            case ast.ImportFrom(module=module):
                is_wrong = module == TABLE
            case _:
                is_wrong = False
        if is_wrong:
            yield f"{source.path}:{node.lineno}: {ast.unparse(node)}"


def test_old_rules_versions_are_named_in_the_replay_table_and_used_only_for_replay():
    mentioning = (one for one in sources("molecule") if "rules" in one.text.lower())
    assert_none([each for one in mentioning if one.module != TABLE for each in thresholds(one)])


def test_each_kind_of_threshold_is_found():
    text = """
_SCIM_RULES: Final = 8
if state.rules_version < 11: pass
define(handler, since=9)
if order.rules >= replay_table.WRITE_LOG: pass
if state.rules_version < RULES_VERSION: replay_table.has_logged_writes(state, 0)
"""
    path = next(iter(sources("molecule/node"))).path
    found = sorted(int(one.split(":")[1]) for one in thresholds(Source(path, text)))
    assert found == [2, 3, 4, 5]


def test_the_table_has_only_used_rules_that_every_live_cluster_has():
    text = "".join(one.text for one in sources("molecule/cluster"))
    assert [name for name in OLD_RULES if f"replay_table.{name}" not in text] == []
    for value in OLD_RULES.values():
        versions = value.values() if isinstance(value, dict) else [value]
        assert all(replay_table.FIRST_RELEASE <= one <= OLDEST_LIVE_RULES for one in versions)
