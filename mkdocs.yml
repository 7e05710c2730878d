# The manual as a site: `mkdocs serve`, or `mkdocs build` into build/site. tests/docs/test_site.py builds it.
site_name: Millrace
site_dir: build/site
theme:
  name: readthedocs
  highlightjs: false  # the theme would load it from a CDN
hooks:
  - tools/mkdocs_hook.py
nav:
  - index.md
  - Start:
      - start/install.md
      - start/containers.md
      - start/client.md
      - start/glossary.md
  - Guide:
      - Submit:
          - guide/http.md
          - guide/python.md
          - guide/python-libraries.md
          - guide/map.md
          - guide/uploads.md
          - guide/results.md
      - Your programs:
          - guide/programs.md
          - guide/commands.md
          - guide/sending-files.md
          - guide/output.md
          - guide/checkpoints.md
      - Many jobs:
          - guide/sweeps.md
          - guide/groups.md
          - guide/later.md
          - guide/schedules.md
          - guide/callbacks.md
          - guide/place.md
      - Built-in kinds:
          - guide/matrix.md
          - guide/verification.md
          - guide/hash.md
          - guide/image.md
  - Operate:
      - Deploy:
          - operate/machines.md
          - operate/kubernetes.md
          - operate/scaling.md
          - operate/scaling-settings.md
          - operate/scaling-costs.md
          - operate/aws.md
          - operate/ec2.md
          - operate/cicd.md
          - operate/capacity.md
      - Secure:
          - operate/keys.md
          - operate/tls.md
          - operate/proxies.md
      - Watch:
          - operate/page.md
          - operate/fleet.md
          - operate/monitoring.md
          - operate/logs.md
          - operate/audit.md
          - operate/failure-modes.md
  - Reference:
      - reference/guarantees.md
      - reference/limits.md
      - reference/settings.md
      - reference/errors.md
      - reference/events.md
      - reference/metrics.md
      - reference/compatibility.md
      - reference/protocol.md
      - reference/licences.md
  - Internals:
      - internals/design.md
      - internals/delivery.md
      - internals/reliability.md
      - internals/testing.md
      - internals/peers.md
      - internals/releasing.md
