"""Knowledge of earlier releases stays in molecule/migrations, which few modules import."""

import re

from tests.tidy import layers
from tests.tidy.source import ROOT, Source, assert_none, imports, sources, tracked

PACKAGE = "molecule.migrations"

# Each module that may import a migration, by its reason, in alphabetical order.
START_UP = """
cli.local.serve
cli.server.commands
config
node.__main__
node.agent.registration
node.worker_runtime
storage.documents.disk_layout
storage.schema
"""
RESTORE = """
node.backup.settings_file
storage.snapshot_stream
"""
DECODERS = """
chaos.history.files
cli.authoring.language_upgrade
component.keys.key_expressions
connectors.sql.polling.incremental
definition.package
definition.resources.environment_codec
engine.checkpoints.positions
engine.checkpoints.stream_codec
model.codec.payload
model.codec.shared_values
node.actions.repair.cases
node.design.draft_store
node.documents.package_cache
node.queries.deployed.source_files
node.services.peer_service
node.tenants.hub_source_files
"""


def imported_migrations():
    """Return each module outside the package with a module of the package that it imports."""
    migrations = {one.module: one for one in sources("molecule/migrations")}
    del migrations[PACKAGE]
    return {
        (source, migrations[name])
        for source in sources("molecule")
        if not source.module.startswith(PACKAGE)
        for item in imports(source)
        for name in item.candidates
        if name in migrations
    }


def test_only_start_up_restore_and_decoders_import_migrations():
    importers = {source.module.removeprefix("molecule.") for source, _ in imported_migrations()}
    assert importers == set((START_UP + RESTORE + DECODERS).split())


def test_a_migration_imports_only_what_its_importers_may():
    rules = layers.read((ROOT / layers.PAGE).read_text(encoding="utf-8"))
    assert_none(
        [
            f"{migration.path}, as part of {violation}"
            for importer, migration in imported_migrations()
            for violation in layers.violations(rules, [Source(importer.path, migration.text)])
        ]
    )


OLD_RELEASE = re.compile(r"""(?<![\w.=<>~^@/"-])0\.[1-7]\.0(?!\.?\d)|\b[Rr]elease 0\.[1-7]\b""")
MAY_NAME_OLD_RELEASES = (
    "molecule/migrations/",
    "molecule/cluster/rules/replay_table.py",
    "docs/changelog.md",
    "docs/upgrading/from-0.8.md",
    "docs/upgrading/older-releases.md",
    "docs/internals/reliability.md",  # Each recorded run names the version that it measured.
)


def test_nothing_else_names_a_release_before_the_last():
    folders = ("molecule/", "proto/", "helm/", "docs/", "console/src/", "README.md")
    suffixes = (".py", ".proto", ".md", ".ts", ".tsx", ".yaml", ".tpl")
    assert_none(
        [
            f"{path}: {match[0]}"
            for path in tracked()
            if path.startswith(folders) and path.endswith(suffixes)
            if not path.startswith(MAY_NAME_OLD_RELEASES)
            if (match := OLD_RELEASE.search((ROOT / path).read_text(encoding="utf-8")))
        ]
    )
