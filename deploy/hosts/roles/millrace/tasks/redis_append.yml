# SPDX-License-Identifier: Apache-2.0
# Has a Redis write its data to an append-only file. If it restarted with `appendonly yes` before that, it would be empty.
# The playbook's block in redis.conf then stores the setting. CONFIG REWRITE would also store the old password, or that
# there is none, in a line that overrides requirepass.

- name: Redis has its data in an append-only file
  ansible.builtin.shell: |
    setting() { sed -n "s/^$1  *//p" /etc/redis/redis.conf | tail -n 1 | sed 's/^"\(.*\)"$/\1/'; }
    ask() { timeout 10 redis-cli $options "$@" 2>/dev/null; }
    has() { for line; do ask info persistence | grep -q "^$line" || return; done; }
    port=$(setting port) password=$(setting requirepass)
    options="-p ${port:-6379}"
    [ "$port" != 0 ] || options="-p $(setting tls-port) --tls --insecure" # on loopback
    [ -z "$password" ] || export REDISCLI_AUTH="$password"

    if [ "$(setting appendonly)" = yes ]; then has aof_enabled:0 || exit 0; fi
    systemctl start redis-server
    if ask config set appendonly yes | grep -qx OK; then
        for _ in $(seq 3000); do
            if has aof_rewrite_scheduled:0 aof_rewrite_in_progress:0; then
                has aof_enabled:1 aof_last_bgrewrite_status:ok && echo switched && exit
                break
            fi
            sleep 0.2
        done
    fi
    echo 'Redis did not write an append-only file, and would restart empty. Check its log, and give it these commands:'
    echo 'CONFIG SET appendonly yes, then CONFIG REWRITE. When INFO has aof_rewrite_in_progress:0, run the playbook again.'
    exit 1
  register: appending
  changed_when: appending.stdout == 'switched'
  when: inventory_hostname == redis_first_host and redis_found.stdout != 'node'
