"""A node still receives the stored versions that require an extra which no longer exists."""

from molecule.node.agent.registration import installed_software


def test_a_node_meets_the_stored_requirements_that_were_empty_extras():
    stored = {"http", "postgres", "mail", "sftp", "excel", "xml", "soap"}
    assert stored <= set(installed_software())
