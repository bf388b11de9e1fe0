# Configuration of `./dev site`. A navigation entry that ends with `/*` includes all other pages of that
# directory, so a new page needs no entry here. The hooks in tools/website.py implement this.
site_name: Molecule
site_description: A clustered integration runtime that moves running work when a node dies.
docs_dir: docs
site_dir: build/site
copyright: Apache-2.0

theme:
  name: material
  font: false  # use system fonts, so that the site loads nothing from other hosts
  features:
    - content.code.copy
    - navigation.footer
    - navigation.indexes
    - navigation.tabs
    - navigation.top
    - search.highlight
  palette:
    - media: "(prefers-color-scheme: light)"
      scheme: default
      primary: teal
      toggle: {icon: material/weather-night, name: Dark}
    - media: "(prefers-color-scheme: dark)"
      scheme: slate
      primary: teal
      toggle: {icon: material/weather-sunny, name: Light}
extra:
  generator: false
extra_css: [site.css]

hooks: [tools/website.py]
plugins:
  - search
markdown_extensions:
  - tables
  - toc: {permalink: true, toc_depth: 3}
  - pymdownx.highlight
  - pymdownx.superfences
validation:
  omitted_files: warn
  not_found: warn
  absolute_links: warn
  unrecognized_links: warn
  anchors: warn

nav:
  - Home: README.md
  - Getting started:
      - install.md
      - tutorial.md
      - console.md
      - comparison.md
      - limitations.md
      - known-defects.md
      - glossary.md
  - Building:
      - processes.md
      - How-to guides: how-to/*
      - reference/testing.md
      - reference/replay.md
      - Replication: replication/*
      - sync.md
      - order-to-cash.md
      - mcp.md
      - boomi.md
      - Complete examples: patterns/*
      - Example files: examples/*
      - Writing a connector: extending/*
  - Connectors:
      - connectors/*
      - Applications: applications/*
  - Operating:
      - Deployment:
          - operations/servers.md
          - operations/kubernetes.md
          - operations/releases.md
          - Helm values: operations/chart.md
          - operations/firewalls.md
          - operations/sizing.md
          - operations/workers.md
      - Hybrid deployment:
          - hybrid/README.md
          - hybrid/sites.md
          - hybrid/*
      - Access control:
          - access/*
      - Operations:
          - operations/*
          - chaos.md
      - Runbooks: runbooks/*
  - Reference:
      - reference/README.md
      - reference/language.md
      - reference/errors.md
      - reference/effects.md
      - reference/process-files.md
      - Steps and triggers:
          - reference/components.md
          - reference/triggers.md
          - reference/steps/*
      - Sync: reference/sync/*
      - Connector SDK:
          - reference/sdk.md
          - reference/sdk/*
      - reference/*
  - Upgrading:
      - upgrading/*
      - changelog.md
  - Internals:
      - internals/architecture.md
      - internals/*
      - reference/performance.md
      - "*"
