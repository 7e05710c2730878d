# SPDX-License-Identifier: Apache-2.0
# Waits until this node is the primary, or a replica that can replace it. `ready` alone may succeed without a primary.

- name: The node is ready
  ansible.builtin.shell: |
    PATH=/usr/local/sbin:$PATH
    timeout 300 sh -c 'until redis-node ready && redis-node primary 2>/dev/null; do sleep 0.5; done' && exit
    echo 'Redis is not ready after 300 s. Check that the nodes reach each other on ports 6379 and 26379, and run again.'
    journalctl --unit=redis-server --lines=10 --output=cat
    tail /var/log/redis/redis-server.log
    exit 1
  changed_when: false
