#cloud-config
write_files:
  - path: /etc/etcd-appliance/environment
    permissions: "0644"
    content: |
      <% EnvironmentFile %>
<% if Unit %>
  - path: /etc/systemd/system/etcd-appliance.service
    permissions: "0644"
    content: |
      <% Unit %>
<% end %>
<% if ContainerUnit %>
  - path: /etc/systemd/system/etcd-appliance-container.service
    permissions: "0644"
    content: |
      <% ContainerUnit %>
<% end %>
  - path: /usr/local/sbin/install-etcd-appliance
    permissions: "0755"
    content: |
      <% Install %>
runcmd:
  - [/usr/local/sbin/install-etcd-appliance]
