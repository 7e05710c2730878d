# SPDX-License-Identifier: Apache-2.0
# Adds two replicas to a single Redis, which keeps running until they have its data.

- name: All gateways and workers are upgraded
  ansible.builtin.fail:
    msg: Redis gets no replicas, because this run has not upgraded {{ absent | join(', ') }}. Run the playbook on all hosts.
  when: absent | length > 0
  vars:
    absent: "{{ (redis_node_hosts + groups['gateways'] + groups.get('workers', [])) | difference(ansible_play_hosts) }}"
- name: Three nodes
  ansible.builtin.import_tasks: redis_nodes.yml
