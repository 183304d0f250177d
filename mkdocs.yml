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
extra_css: [site.css]

markdown_extensions:
  - pymdownx.highlight: { pygments_lang_class: true }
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
  - installing.md
  - tutorial.md
  - coming-from-jepsen.md
  - Test a database:
      - databases/tutorial.md
      - Guides:
          - databases/init.md
          - databases/writing-an-adapter.md
          - databases/no-lost-writes.md
          - databases/transactions.md
          - databases/embedded-stores.md
          - databases/client-protocol.md
          - databases/remote-hosts.md
          - databases/running-servers.md
          - databases/maelstrom.md
          - databases/simulating-your-own-program.md
      - Reference:
          - databases/adapters.md
          - databases/systems.md
          - databases/workloads.md
  - Test an application:
      - applications/tutorial.md
      - applications/stacks.md
      - applications/compose.md
      - applications/images.md
      - applications/test-templates.md
      - applications/stand-ins.md
      - applications/call-faults.md
      - applications/stack-reference.md
      - applications/compose-reference.md
  - Check a history:
      - histories/tutorial.md
      - Guides:
          - histories/writing-a-model.md
          - histories/thread-safe-class.md
          - histories/recording.md
          - histories/report.md
          - histories/analysing.md
      - Reference:
          - histories/checking.md
          - histories/history-files.md
          - histories/models.md
          - histories/isolation-levels.md
          - histories/causal-consistency.md
          - histories/weaker-guarantees.md
          - histories/kafka.md
  - Running tests:
      - running/writing-tests.md
      - running/run-results.md
      - running/json.md
      - running/virtual-time.md
      - running/search.md
      - running/debugging.md
      - running/requests.md
      - running/assertions.md
      - running/pytest.md
      - running/ci.md
      - running/suites.md
  - Faults:
      - faults/injecting.md
      - faults/disk-faults.md
      - faults/clock-faults.md
      - faults/steps.md
      - faults/custom-faults.md
      - faults/fault-reference.md
  - troubleshooting.md
  - Bugs found: findings.md
  - gong's own store:
      - store/replicas.md
      - store/protocols.md
      - store/kv.md
      - store/multi-dispatch.md
      - store/replicated-object.md
      - store/operating-an-object.md
      - store/replicated-log.md
      - store/operating.md
      - store/tls.md
      - store/backup.md
  - Reference:
      - commands.md
      - api.md
      - concepts.md
      - running/limits.md
      - measurements.md
  - Internals:
      - architecture.md
      - The checker:
          - internals/checker.md
          - internals/engines.md
          - internals/native-search.md
          - internals/evidence.md
          - internals/transactions.md
          - internals/streaming.md
      - The harness:
          - internals/harness.md
          - internals/drills.md
          - internals/stacks.md
          - internals/network-faults.md
          - internals/virtual-time.md
          - internals/disks-and-clocks.md
          - internals/simulation.md
      - Replicas:
          - internals/multipaxos.md
          - internals/epaxos.md
          - internals/spaxos.md
          - internals/mdl.md
          - internals/a-new-protocol.md
          - internals/storage.md
          - internals/wire.md
          - internals/runtime.md
