# SPDX-License-Identifier: Apache-2.0
# Lists those of a daemon's files that have changed since its start. A run that was interrupted may have written them
# without a restart, and this run then finds nothing to change. The program stands for all that is unpacked with it,
# and a gateway reloads its keys by itself. The tasks' `changed` flags restart too, as they need no correct clock.

- name: Files that are newer than {{ unit }}
  ansible.builtin.shell:
    cmd: |
      started=$(systemctl show --property=ExecMainStartTimestamp --timestamp=us+utc --value {{ unit }})
      for file in /usr/local/bin/{{ unit }} common.env commands.json environments.json {{ own_files }}; do
          [ -z "$started" ] || [ ! -e "$file" ] || find "$file" -newerct "$started"
      done
    chdir: /etc/millrace
  register: newer
  changed_when: false
