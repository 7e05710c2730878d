# SPDX-License-Identifier: Apache-2.0
# A fleet on plain Debian 12 hosts: docs/operate/machines.md.
#
#   ansible-playbook -i hosts.ini deploy/hosts/site.yml
#
# The programs are built here, on the machine that runs this (Debian 12 and the
# CPU architecture of the hosts), and copied. Secrets are made on first use, in
# a folder of this machine that is none of the repository's. Running it again
# changes what differs and restarts what must be; a new build is such a difference.

- name: Programs, built on this machine
  hosts: localhost
  connection: local
  gather_facts: false
  tasks:
    - ansible.builtin.import_role: {name: millrace, tasks_from: programs}

- name: What Redis runs now
  tags: always
  hosts: &redis_hosts servers{{ ':millrace_redis' if 'millrace_redis' in groups else '' }} # Ansible warns of a missing group
  become: true
  gather_facts: false
  tasks:
    - ansible.builtin.import_role: {name: millrace, tasks_from: redis_inspect}

- name: Whether the fleet has TLS
  tags: always
  hosts: &all_hosts [*redis_hosts, gateways, workers]
  become: true
  gather_facts: false
  tasks:
    - ansible.builtin.import_role: {name: millrace, tasks_from: tls_inspect}

- name: From three Redis nodes to one
  tags: redis
  hosts: *redis_hosts
  become: true
  gather_facts: false
  any_errors_fatal: true
  tasks:
    - ansible.builtin.import_role: {name: millrace, tasks_from: redis_shrink}
      when: redis_step == 'shrink'

- name: TLS is switched on or off
  tags: always
  hosts: *all_hosts
  become: true
  gather_facts: false
  any_errors_fatal: true
  tasks:
    - ansible.builtin.import_role: {name: millrace, tasks_from: tls_switch}

- name: RabbitMQ and Redis
  hosts: servers
  become: true
  gather_facts: false
  tasks:
    - ansible.builtin.import_role: {name: millrace, tasks_from: servers}

- name: Three Redis nodes
  tags: redis
  hosts: *redis_hosts
  become: true
  gather_facts: false
  tasks:
    - ansible.builtin.import_role: {name: millrace, tasks_from: redis_nodes}
      when: redis_step == 'keep'

- name: What gateways and workers have in common
  hosts: gateways:workers
  become: true
  gather_facts: false
  tasks:
    - ansible.builtin.import_role: {name: millrace, tasks_from: common}

# Workers first: no client meets a kind or a command that no worker has.
- name: Workers
  hosts: workers
  become: true
  gather_facts: false
  tasks:
    - ansible.builtin.import_role: {name: millrace, tasks_from: worker}

- name: Gateways
  hosts: gateways
  become: true
  gather_facts: false
  serial: 1
  tasks:
    - ansible.builtin.import_role: {name: millrace, tasks_from: gateway}

# Workers of a newer format wait until a gateway has migrated the data.
- name: Workers are ready
  hosts: workers
  become: true
  gather_facts: false
  tasks:
    - name: The broker serves it
      ansible.builtin.wait_for:
        path: /run/millrace-worker/ready
        timeout: 60

# Only now do all programs know the three addresses, and keep their jobs in a failover.
- name: From one Redis node to three
  hosts: *all_hosts
  become: true
  gather_facts: false
  tasks:
    - ansible.builtin.import_role: {name: millrace, tasks_from: redis_grow}
      when: redis_step | default('') == 'grow'

- name: No name for former Redis nodes
  hosts: gateways:workers
  become: true
  gather_facts: false
  tasks:
    - ansible.builtin.import_role: {name: millrace, tasks_from: redis_name}
      when: not redis_node_hosts

# A power cut leaves new files empty, and RabbitMQ does not start with an empty cookie.
- name: Everything is on the disks
  hosts: *all_hosts
  become: true
  gather_facts: false
  tasks:
    - ansible.builtin.command: sync --file-system /etc /usr/local /var/lib
      changed_when: false

- name: What clients need
  hosts: gateways[0]
  gather_facts: false
  tasks:
    - ansible.builtin.import_role: {name: millrace, tasks_from: clients}
