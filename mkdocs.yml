# Configuration of `./dev site`. A navigation entry that ends with `/*` includes all other pages of that
# directory, so a new page needs no entry here. The hooks in tools/website.py implement this.
site_name: Molecule
site_description: A clustered integration runtime that moves running work when a node dies.
docs_dir: docs
site_dir: build/site
copyright: Apache-2.0

theme:
  name: material
  font: false  # the reader's own; nothing comes from other sites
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
  - Tutorial:
      - The first hour: tutorial.md
  - How-to:
      - Install:
          - On a laptop: start.md
          - On three servers: operations/servers.md
          - On Kubernetes: operations/kubernetes.md
          - Values of the chart: operations/chart.md
          - Behind firewalls: operations/firewalls.md
          - Sizing: operations/sizing.md
      - Write processes:
          - A process of your own: processes.md
          - Testing: reference/testing.md
          - Connectors of your own: connectors.md
          - Complete jobs: patterns/*
          - Examples: examples/*
      - Operate:
          - operations/*
          - chaos.md
      - Runbooks: runbooks/*
  - Concepts:
      - architecture.md
      - execution-contract.md
      - reliability.md
      - comparison.md
      - glossary.md
      - Decisions: decisions/*
  - Reference:
      - reference/*
  - Project:
      - changes/*
      - "*"
