"""The format of an environment file exported from a cluster."""

from molecule.definition.resources import environment_export


def test_the_export_looks_like_hand_written_yaml() -> None:
    settings = {
        "environment": "prod",
        "values": {"site": "A", "zones": ["a", "b"]},
        "connections": {"desk": {"base_url": "https://desk"}},
        "triggers": {"orders": True, "greet": False},
    }
    assert (
        environment_export.format_environment(settings)
        == """\
environment: prod
values:
  site: A
  zones:
  - a
  - b
connections:
  desk:
    base_url: "https://desk"
triggers:
  greet: off
  orders: on
"""
    )
