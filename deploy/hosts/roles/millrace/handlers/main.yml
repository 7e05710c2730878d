# SPDX-License-Identifier: Apache-2.0
- name: Restart RabbitMQ
  ansible.builtin.systemd:
    name: rabbitmq-server
    state: restarted
- name: Restart Redis
  ansible.builtin.systemd:
    name: redis-server
    daemon_reload: true
    state: restarted
  when: redis_is_single # tasks/redis_nodes.yml restarts three nodes in turn
