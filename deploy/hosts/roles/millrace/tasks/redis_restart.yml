# SPDX-License-Identifier: Apache-2.0
# Restarts the node on the host `restarting`, if the other two can serve meanwhile.

- name: The other nodes are ready
  ansible.builtin.import_tasks: redis_ready.yml
  when: inventory_hostname != restarting
- name: Their Sentinels can be reached
  ansible.builtin.import_tasks: redis_sentinels.yml
  vars: {sentinel_hosts: "{{ redis_node_hosts | difference([restarting]) }}"}
- name: No node is missing
  ansible.builtin.fail:
    msg: >-
      Redis on {{ restarting }} needs a restart, which would stop the fleet unless both other nodes are ready.
      Run the playbook on all three hosts.
  when: redis_node_hosts is not subset(ansible_play_hosts)
- name: The node restarts
  ansible.builtin.systemd:
    name: redis-server
    state: restarted
  when: inventory_hostname == restarting
