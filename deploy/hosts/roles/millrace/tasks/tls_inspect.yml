# SPDX-License-Identifier: Apache-2.0
# Finds out whether the fleet has TLS, and whether this run changes that. Changes nothing on a host.

- name: The variable tls is valid # the filter bool would take a typo for false
  ansible.builtin.fail:
    msg: Set tls=true or tls=false for all hosts alike, in [all:vars].
  when: tls_choices | length > 1 or tls_choices[0] not in ['', 'true', 'yes', 'false', 'no']
  run_once: true

- name: What the host is set up for # lines of "servers" or "programs", and "plain" or the authority's checksum
  ansible.builtin.shell:
    cmd: &report |
      authority=$(sha256sum {{ authority_file }} | cut -d ' ' -f 1)
      report() { if grep -q "$2" "$3"; then echo "$1 $authority"; else echo "$1 plain"; fi; }
      broker=/etc/rabbitmq/conf.d/20-millrace.conf redis=/etc/redis/redis.conf common=/etc/millrace/common.env
      {% if asked in groups['servers'] %}
      [ ! -e $broker ] || report servers '^listeners[.]ssl' $broker
      {% endif %}
      {% if asked in groups['servers'] + redis_node_hosts %}
      ! grep -qsx '# BEGIN millrace' $redis || report servers '^tls-port 6379' $redis
      {% endif %}
      {% if asked in groups['gateways'] + groups.get('workers', []) %}
      ! grep -Eqs '^MILLRACE_AMQP_URL=amqps?://millrace:' $common || report programs '^MILLRACE_AMQP_URL=amqps:' $common
      {% endif %}
  vars: {asked: "{{ inventory_hostname }}"} # files of a part that it no longer has do not count
  register: tls_found
  changed_when: false
  check_mode: false
- name: What the servers are set up for, if --limit leaves them out
  ansible.builtin.shell:
    cmd: *report
  vars: {asked: "{{ redis_first_host }}"}
  delegate_to: "{{ redis_first_host }}"
  when: redis_first_host not in ansible_play_hosts_all
  register: tls_found_on_servers
  ignore_unreachable: true
  changed_when: false
  check_mode: false
  run_once: true
- name: All answers
  ansible.builtin.set_fact:
    tls_reports: >-
      {{ (ansible_play_hosts | map('extract', hostvars, ['tls_found', 'stdout_lines']) | flatten
          + tls_found_on_servers.stdout_lines | default([])) | unique }}
  run_once: true
- name: Keys travel in clear only on request
  ansible.builtin.fail:
    msg: >-
      This fleet runs without TLS, so its keys and passwords cross the network in clear. No host was changed.
      Add one of two lines to [all:vars], and run the playbook again.
      tls=true switches to TLS: the fleet stops during that run and keeps its jobs, and clients then need https:// and the fleet's authority.
      tls=false keeps plain connections, for a private network or a tunnel.
  when: tls_choices == [''] and tls_reports | select('search', ' plain$') | list | length > 0
  run_once: true

- name: The authority and the certificates, on this machine
  ansible.builtin.command:
    argv:
      - "{{ ansible_playbook_python }}"
      - -B
      - "{{ repository }}/deploy/hosts/certificates.py"
      - "{{ secrets }}"
      - "{{ gateway_certificate_names | join(' ') }}"
      - "{{ server_certificate_names | join(' ') }}"
  delegate_to: localhost
  vars: {ansible_become: false}
  when: tls | bool
  register: certificates_made
  changed_when: false
  check_mode: false
  run_once: true
- name: Whether the servers change their protocol or authority
  ansible.builtin.set_fact:
    tls_is_switched: "{{ tls_reports | select('match', 'servers') | difference(['servers ' ~ tls_wanted]) | length > 0 }}"
  run_once: true
- name: All hosts change together
  ansible.builtin.fail:
    msg: >-
      This run would {{ 'give the servers a new authority for TLS' if tls | bool else 'switch TLS off' }}, which cuts off every host that it leaves out.
      No host was changed. Run the playbook without --limit and tags.
      {{ 'Missing: ' ~ absent | join(', ') ~ '. Take a host that is down out of the inventory until it is back.' if absent else '' }}
  when: tls_is_switched and (absent | length > 0 or 'all' not in ansible_run_tags or ansible_skip_tags | length > 0)
  vars:
    absent: "{{ fleet_hosts | difference(ansible_play_hosts) }}"
  run_once: true
