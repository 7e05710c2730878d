# SPDX-License-Identifier: Apache-2.0
# Fails unless this host reaches the Sentinels on `sentinel_hosts`. Replication works without them, but failover does not.

- name: The Sentinels' port is open
  ansible.builtin.wait_for:
    host: "{{ hostvars[item].address }}"
    port: 26379
    timeout: 30
    msg: "{{ inventory_hostname }} cannot reach the Sentinel on {{ item }}. Open port 26379 between the nodes, and run again."
  loop: "{{ sentinel_hosts | intersect(ansible_play_hosts) | difference([inventory_hostname]) }}"
