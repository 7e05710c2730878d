# SPDX-License-Identifier: Apache-2.0
# The programs, built and laid out on the machine that runs the playbook.

- name: They are built # not by ./run, which may link conda's libraries: the hosts have Debian's
  ansible.builtin.shell:
    cmd: tools/install.sh build && tools/build.sh release
    chdir: "{{ repository }}"
  when: build_here | bool
  changed_when: false
- name: They are installed into a folder of their own
  ansible.builtin.command: cmake --install {{ build }} --prefix /usr/local
  environment:
    DESTDIR: "{{ staging }}"
    PATH: "{{ repository }}/build/toolchain/bin:{{ lookup('env', 'PATH') }}"
  when: build_here | bool
  changed_when: false
- name: They are packed, each file as root's; folders stay as each host has them
  ansible.builtin.shell:
    cmd: >-
      find . ! -type d -print0 |
      tar --create --file {{ (staging ~ '.tar') | quote }} --owner=0 --group=0 --no-recursion --null --files-from=-
    chdir: "{{ staging }}/usr/local"
  changed_when: false
