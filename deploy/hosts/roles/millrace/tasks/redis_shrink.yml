# SPDX-License-Identifier: Apache-2.0
# Turns three nodes into a single Redis on the first host, with the data of the current primary.

- name: The primary, as each node sees it
  ansible.builtin.command: /usr/local/sbin/redis-node primary
  register: redis_seen
  changed_when: false
  failed_when: false
- name: All answers
  ansible.builtin.set_fact: # the first host is already single if an earlier run was interrupted
    redis_primaries: >-
      {{ ansible_play_hosts | map('extract', hostvars) | map(attribute='redis_seen.stdout', default='') | select
         | list | union(redis_node_addresses[:1] if redis_first_state == 'single' else []) }}
- name: The nodes agree
  ansible.builtin.fail:
    msg: >-
      Going back to one Redis needs all three hosts, a node on {{ redis_first_host }}, and one primary
      (found: {{ redis_primaries }}). Run the playbook on all hosts with redis_replicas=3 first.
  when: >-
    redis_node_hosts is not subset(ansible_play_hosts) or redis_first_state not in ['node', 'single']
    or redis_primaries | length != 1
- name: The first node has the primary's data
  ansible.builtin.import_tasks: redis_ready.yml
  when: inventory_hostname == redis_first_host and address not in redis_primaries

- name: The other nodes stop, a primary last # it hands its role to the first node
  ansible.builtin.systemd:
    name: redis-server
    state: stopped
  delegate_to: "{{ item }}"
  loop: "{{ redis_other_hosts | reverse | list if redis_node_addresses[1] in redis_primaries else redis_other_hosts }}"
  when: inventory_hostname == redis_first_host and hostvars[item].redis_found.stdout == 'node'
# One task, because gateways hold requests until it ends. A Sentinel may have stored a role in redis.conf while the former
# single Redis still ran.
- name: The first node restarts as a single Redis
  ansible.builtin.shell: |
    set -e
    if [ "$(/usr/local/sbin/redis-node primary)" != {{ address }} ]; then
        echo 'This node did not become the primary. No data is lost: run the playbook with redis_replicas=3, then try again.'
        exit 1
    fi
    systemctl stop redis-server
    sed -Ei '/^(replicaof|min-replicas-to-write) /d' /etc/redis/redis.conf
    rm {{ redis_node_drop_in }}
    systemctl daemon-reload
    systemctl start redis-server
  when: inventory_hostname == redis_first_host and redis_first_state == 'node'
# Without the settings, a Redis that somebody starts here listens only on loopback, so programs cannot use it.
- name: The other nodes are disabled, and their data is set aside
  ansible.builtin.shell: |
    set -e
    systemctl disable redis-server
    sed -i '/^# BEGIN millrace$/,/^# END millrace$/d' /etc/redis/redis.conf
    rm -f {{ redis_certificate_file }}
    cd /var/lib/redis
    for data in appendonlydir dump.rdb; do
        [ ! -e $data ] || mv $data "$data.$(date +%s)"
    done
    rm {{ redis_node_drop_in }}
    systemctl daemon-reload
  when: inventory_hostname != redis_first_host and redis_found.stdout == 'node'
- name: The script is removed
  ansible.builtin.file:
    path: /usr/local/{{ item }}/redis-node
    state: absent
  loop: [sbin, libexec]
