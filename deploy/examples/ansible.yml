# Makes a tenant's VIPs match the list below, in one transaction: ansible-playbook ansible.yml [--check]
# It needs ANANTA_URL, ANANTA_CA and ANANTA_TOKEN in the environment (docs/guides/api.md).
- name: Publish the shop
  hosts: localhost
  gather_facts: false
  vars:
    tenant: shop
    vips:
      - vip: 203.0.113.30
        endpoints:
          - name: web
            protocol: tcp
            port: 80
            dips:
              - { dip: 10.1.1.11, port: 8080 }
              - { dip: 10.1.2.11, port: 8080 }
  tasks:
    - name: Apply the VIPs, and delete those that have left the list
      ansible.builtin.uri:
        url: "{{ lookup('env', 'ANANTA_URL') }}/v1/transactions?{{ 'dry_run=true' if ansible_check_mode else 'wait=20' }}"
        method: POST
        ca_path: "{{ lookup('env', 'ANANTA_CA') | default(omit, true) }}"
        headers:
          Authorization: "Bearer {{ lookup('env', 'ANANTA_TOKEN') }}"  # -vvv prints it
        body_format: json
        body:
          vips: "{{ vips | map('combine', {'tenant': tenant}) | list }}"
          tenant: "{{ tenant }}"
          owner: ansible  # pruning spares the VIPs of other owners
          prune: true
      check_mode: false  # with --check, the request is a dry run
      register: answer
      changed_when: answer.status == 200 and answer.json.result != 'unchanged'

    - name: Show the plan
      ansible.builtin.debug:
        var: answer.json.plan.vips
      when: ansible_check_mode and answer is changed
