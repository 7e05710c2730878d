# SPDX-License-Identifier: Apache-2.0
# The name with the addresses of all Redis nodes, on gateways and workers. Without nodes, it is removed.

- name: The files to edit # at each boot, cloud-init may rewrite /etc/hosts from its template
  ansible.builtin.command: >-
    {{ 'ls' if redis_node_hosts else 'grep -lx "# BEGIN millrace"' }} /etc/hosts /etc/cloud/templates/hosts.debian.tmpl
  register: hosts_files
  changed_when: false
  failed_when: false
  check_mode: false
- name: The addresses of the Redis nodes
  ansible.builtin.blockinfile: # an empty block is removed
    path: "{{ item }}"
    marker: "# {mark} millrace"
    block: "{{ redis_node_addresses | product([redis_shared_name]) | map('join', ' ') | join('\n') }}"
  loop: "{{ hosts_files.stdout_lines }}"
- name: The resolver returns all of them
  when: redis_node_hosts | length > 0
  block:
    - name: It reads past the first match in /etc/hosts
      ansible.builtin.lineinfile:
        path: /etc/host.conf
        regexp: ^\s*multi\s
        line: multi on
        create: true
        mode: "0644"
    - name: Its answer
      ansible.builtin.shell: getent ahosts {{ redis_shared_name }} | cut -d ' ' -f 1 | sort -u
      register: resolved
      changed_when: false
    - name: Its answer is complete
      ansible.builtin.fail:
        msg: >-
          {{ redis_shared_name }} resolves to {{ resolved.stdout_lines }} instead of {{ redis_node_addresses }}.
          Remove other entries for it from /etc/hosts, and put "files" first for hosts in /etc/nsswitch.conf.
      when: resolved is not skipped and resolved.stdout_lines | sort != redis_node_addresses | sort
