# The configuration of `make site`. publish.py copies this file, theme/ and the pages into a temporary directory.
site_name: Gureum manual
docs_dir: source
use_directory_urls: false
theme:
  name: material
  custom_dir: theme
  font: false # The site loads nothing from other servers.
  features: [navigation.tabs, navigation.sections]
extra_css: [page/navigation.css, site.css]
extra_javascript: [site.js]
markdown_extensions:
  - toc: {permalink: true}
  - pymdownx.superfences # for code in list items
nav:
  - Overview: overview.md
  - User's manual:
      - Contents: docs/README.md
      - Decide:
          - docs/recipes.md
          - docs/getting-started.md
          - docs/guarantees.md
          - docs/limits.md
          - docs/known-issues.md
      - Write a client:
          - docs/operating/clients.md
          - docs/reference/redis.md
          - docs/reference/failover.md
          - docs/python.md
          - docs/reference/http.md
          - docs/reference/c-api.md
          - docs/locks.md
          - docs/reference/transactions.md
          - docs/operating/service-discovery.md
          - docs/reference/dns.md
      - Set up a cluster:
          - docs/operating/platforms.md
          - docs/operating/local-cluster.md
          - docs/operating/deploy.md
          - docs/operating/systemd.md
          - docs/operating/containers.md
          - docs/operating/network.md
          - docs/operating/tls.md
          - docs/operating/datacenters.md
          - docs/reference/programs.md
      - Run it:
          - docs/operating/monitoring.md
          - docs/operating/tuning.md
          - docs/operating/scaling.md
          - docs/operating/backup.md
          - docs/operating/recovery.md
          - docs/operating/upgrade.md
          - docs/changelog.md
      - Understand it:
          - docs/concepts/centralised-and-decentralised.md
          - docs/concepts/partitioning.md
          - docs/concepts/replication.md
          - docs/concepts/concurrent-writes.md
          - docs/concepts/failure-detection.md
          - docs/concepts/repair.md
          - docs/glossary.md
  - Course:
      - Contents: docs/course/README.md
      - docs/course/syllabus.md
      - docs/course/fifteen-weeks.md
      - docs/course/teaching.md
      - docs/course/labs.md
      - docs/course/handout.md
      - docs/course/playground.md
      - Assignments:
          - docs/course/assignments/README.md
          - docs/course/assignments/browser.md
          - docs/course/assignments/dynamo.md
          - docs/course/assignments/running.md
          - docs/course/assignments/ring.md
          - docs/course/assignments/clocks.md
          - docs/course/assignments/quorum.md
          - docs/course/assignments/vectors.md
          - docs/course/assignments/gossip.md
          - docs/course/assignments/merkle.md
          - docs/course/assignments/paxos.md
          - docs/course/assignments/hunt.md
          - docs/course/assignments/raft.md
  - Reference:
      - Contents: docs/reference/README.md
      - docs/reference/options.md
      - docs/reference/commands.md
      - docs/reference/metrics.md
      - docs/benchmarks.md
  - Maintainer's guide:
      - docs/internals/architecture.md
      - docs/internals/dynamo.md
      - docs/internals/requests.md
      - docs/internals/multi-key.md
      - docs/internals/collections.md
      - docs/internals/cluster.md
      - docs/internals/gateway.md
      - docs/internals/specification.md
      - docs/internals/testing.md
      - docs/reference/protocol.md
      - docs/contributing.md
