# Makes a secure Consul cluster of the Debian or Ubuntu hosts in the groups "servers" and "clients":
#
#     ansible-playbook -i hosts.ini -e deb=$PWD/dist/PACKAGE.deb cluster.yml
#
# The variable host_settings may have keys of /etc/default/consul-docker-host, such as {HOST_INTERFACE: eth1}.
- name: Set up consul-docker-host, on one host at a time
  hosts: servers:clients
  serial: 1
  become: true
  gather_facts: false
  vars:
    # Without pipelining, Ansible would write the join token into a temporary file on the host.
    ansible_pipelining: true
    packages: /var/cache/consul-docker-host-playbook
    cluster: /etc/consul-docker-host/cluster

  tasks:
    - name: Copy the package and its installer
      ansible.builtin.copy:
        src: "{{ item }}"
        dest: "{{ packages }}/"
        mode: "0644"
      loop: ["{{ deb }}", "{{ deb | dirname }}/install.sh"]

    - name: Install the package, and on a host without Consul also Docker and Consul
      ansible.builtin.shell:
        cmd: |
          command -v consul || exec sh install.sh
          apt-get update && apt-get install --yes ./{{ deb | basename | quote }}
        chdir: "{{ packages }}"
        creates: /usr/bin/consul-docker-host
      environment: {DEBIAN_FRONTEND: noninteractive}

    - name: Upgrade the package
      ansible.builtin.apt:
        deb: "{{ packages }}/{{ deb | basename }}"

    - name: Write the host's settings
      ansible.builtin.lineinfile:
        path: /etc/default/consul-docker-host
        regexp: "^{{ item.key }}="
        line: "{{ item.key }}='{{ item.value }}'"
      loop: "{{ host_settings | default({}) | dict2items }}"
      notify: Apply the settings

    - name: Apply changed settings before the host joins
      ansible.builtin.meta: flush_handlers

    - name: Complete an interrupted init
      ansible.builtin.command:
        cmd: consul-docker-host init
        removes: "{{ cluster }}/forming"

    - name: Find out whether the host is a member
      ansible.builtin.stat:
        path: "{{ cluster }}/member.json"
      register: member

    - name: Make the host a member
      when: not member.stat.exists
      vars:
        members: "{{ servers.results | selectattr('stat.exists') | map(attribute='item') | list }}"
      block:
        - name: Find the servers that are members
          ansible.builtin.stat:
            path: "{{ cluster }}/member.json"
          delegate_to: "{{ item }}"
          loop: "{{ groups.servers }}"
          register: servers

        - name: Start the cluster, unless a server has done so
          ansible.builtin.command: consul-docker-host init
          when: members | length == 0 and 'servers' in group_names
          register: started

        - name: Get a join token from a server
          ansible.builtin.command: consul-docker-host token --ttl 10m {{ '--server' if 'servers' in group_names else '' }}
          delegate_to: "{{ (members + groups.servers) | first }}"
          when: started is skipped
          register: token
          no_log: true

        - name: Join the cluster
          ansible.builtin.command:
            cmd: consul-docker-host join -
            stdin: "{{ token.stdout }}"
          when: started is skipped
          no_log: true
      rescue:
        - name: Show the error that no_log has hidden
          ansible.builtin.fail:
            msg: "{{ ansible_failed_result.stderr | default('') or ansible_failed_result.msg }}"

    - name: Check the host
      ansible.builtin.command: consul-docker-host check
      register: check
      # 0 is ok, and 1 a warning. After a restart, Consul needs a moment.
      until: check.rc < 2
      retries: 10
      delay: 3
      failed_when: check.rc >= 2
      changed_when: false
      check_mode: false

  handlers:
    - name: Apply the settings
      ansible.builtin.command: consul-docker-host apply
