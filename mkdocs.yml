# The manual. `make docs` builds it into build/site with Zensical, and fails on a broken link.
# docs/tools/site_pages.py fills docs_dir. A test checks that every page is listed below.
site_name: gong
site_description: A linearizability checker and Jepsen-style test harness
docs_dir: build/pages
site_dir: build/site
strict: true
validation:
  invalid_links: true
  invalid_link_anchors: true

theme:
  variant: classic
  font: false
  features: [content.code.copy, navigation.footer, search.highlight]

markdown_extensions:
  - pymdownx.highlight
  - pymdownx.superfences
  - toc: { permalink: true, toc_depth: 3 }

plugins:
  - search
  - mkdocstrings:
      handlers:
        python:
          paths: [src]
          options:
            docstring_options: { warnings: false }
            docstring_section_style: list
            extensions: [docs/tools/site_exports.py]
            filters: ["!^_"]
            heading_level: 3
            merge_init_into_class: true
            show_bases: false
            show_root_toc_entry: false
            show_source: false

nav:
  - Home: index.md
  - tutorial.md
  - application-tutorial.md
  - How-to guides:
      - Testing a system:
          - writing-tests.md
          - applications.md
          - faults.md
          - disk-faults.md
          - crash-points.md
          - call-faults.md
          - events.md
          - clock-faults.md
          - virtual-time.md
          - search.md
          - assertions.md
          - custom-faults.md
          - transactions.md
          - embedded-stores.md
          - client-protocol.md
          - debugging.md
          - maelstrom.md
          - testing-your-own-objects.md
          - simulating-your-own-program.md
      - CI and other machines:
          - ci.md
          - suites.md
          - dask.md
          - remote-hosts.md
      - Checking a history:
          - recording.md
          - jepsen.md
  - Reference:
      - Runs:
          - run-results.md
          - adapters.md
          - systems.md
          - workloads.md
          - pytest.md
          - scoreboard.md
      - Bugs in real systems:
          - findings.md
          - findings/duckdb-torn-checkpoint.md
          - findings/duckdb-commit-not-stored.md
          - findings/duckdb-failed-checkpoint.md
          - findings/duckdb-wrong-row.md
          - findings/ladybug-unsynced-pages.md
          - findings/ladybug-failed-write.md
          - findings/stoolap-checkpoint.md
          - findings/surrealkv-deleted-log.md
          - findings/turso-short-read.md
          - findings/turso-failed-sync.md
          - findings/turso-checkpoint.md
          - findings/turso-creation.md
          - findings/sqlite-failed-sync.md
          - findings/pysyncobj-uncommitted-write.md
          - findings/pysyncobj-discarded-journal.md
          - findings/valkey-slot-migration.md
          - findings/valkey-waitaof.md
      - Checks:
          - checking.md
          - history-files.md
          - models.md
          - isolation-levels.md
          - causal-consistency.md
          - weaker-guarantees.md
          - kafka.md
      - commands.md
      - api.md
      - glossary.md
      - upgrading.md
  - gong's replicas:
      - replicas.md
      - protocols.md
      - kv.md
      - multi-dispatch.md
      - replicated-log.md
      - operating.md
      - cluster-id.md
      - tls.md
      - backup.md
  - Internals:
      - architecture.md
      - The checker:
          - internals/checker.md
          - internals/engines.md
          - internals/columns.md
          - internals/sweeps.md
          - internals/native-search.md
          - internals/evidence.md
          - internals/orders.md
          - internals/transactions.md
          - internals/streaming.md
      - The harness:
          - internals/harness.md
          - internals/fault-plans.md
          - internals/network-faults.md
          - internals/virtual-time.md
          - internals/simulation.md
      - Replicas:
          - internals/multipaxos.md
          - internals/reads.md
          - internals/membership.md
          - internals/epaxos.md
          - internals/spaxos.md
          - internals/mdl.md
          - internals/a-new-protocol.md
          - internals/storage.md
          - internals/comparing.md
          - internals/wire.md
          - internals/runtime.md
          - internals/performance.md
