#!/bin/bash
# Installs etcd-appliance and starts it. If that fails, nothing completes the
# launching hook of the group, and the instance is replaced when the hook times
# out.
set -euo pipefail
source='<% Source %>'
sha256='<% SHA256 %>'
settings=/etc/etcd-appliance/environment

while read -r line; do export "$line"; done < <(grep -siE '^(https?|no)_proxy=' "$settings")

# report_failure adds an event, because no daemon runs that could, and the log of
# cloud-init ends with the instance.
report_failure() {
  local group event
  group=$(sed -n 's/^ETCD_APPLIANCE_LOG_GROUP=//p' "$settings" | tail -n 1)
  [ -n "$group" ] && command -v aws >/dev/null || return 0
  aws logs create-log-group --log-group-name "$group" 2>/dev/null &&
    aws logs put-retention-policy --log-group-name "$group" --retention-in-days 90 || true
  aws logs create-log-stream --log-group-name "$group" --log-stream-name events 2>/dev/null || true
  event=$(tail -n 3 /var/log/cloud-init-output.log | python3 -c '
import json, sys, time
event = dict(time=time.strftime("%FT%TZ", time.gmtime()), kind="instance", instance=sys.argv[1],
             code="launch_failed", what="the installation failed", why=sys.stdin.read().strip()[-1000:])
print(json.dumps([dict(timestamp=int(time.time() * 1000), message=json.dumps(event))]))' "$(cat /var/lib/cloud/data/instance-id)")
  aws logs put-log-events --log-group-name "$group" --log-stream-name events --log-events "$event"
}
trap '[ $? = 0 ] || report_failure' EXIT

<% Release %>
<% if DataDevice %>

device='<% DataDevice %>'
data=/var/lib/etcd-appliance

# ebs_name prints the device name of an attached NVMe disk, such as sdf. EBS
# returns it in the answer to Identify, for the namespace or for the controller.
ebs_name() {
  python3 - "$1" <<'END'
import ctypes, fcntl, struct, sys
answer = ctypes.create_string_buffer(4096)
for namespace, what, at in (1, 0, 384), (0, 1, 3072):
    # struct nvme_admin_cmd and NVME_IOCTL_ADMIN_CMD of linux/nvme_ioctl.h
    command = struct.pack('BBHIQQQ10I', 6, 0, 0, namespace, 0, 0, ctypes.addressof(answer), 0, 4096, what, *[0] * 7)
    with open(sys.argv[1]) as disk:
        fcntl.ioctl(disk, 0xC0484E41, command)
    name = answer.raw[at:at + 32].decode('ascii', 'ignore').strip(' \0')
    if name:
        print(name.replace('/dev/', ''))
        break
END
}

# find_volume prints the disk that is attached as $device. On Amazon Linux that
# name is a link to it. Other systems have only /dev/nvme1n1, or /dev/xvdf on Xen.
find_volume() {
  local disk
  for disk in "$device" "$(echo "$device" | sed 's,/sd,/xvd,')"; do
    if [ -b "$disk" ]; then
      echo "$disk"
      return
    fi
  done
  for disk in /dev/nvme*n1; do
    if [ -b "$disk" ] && [ "$(ebs_name "$disk")" = "$(basename "$device")" ]; then
      echo "$disk"
      return
    fi
  done
  return 1
}

# mount_volume creates a file system on the volume if it has none, and mounts it
# now and at each boot, even if the volume is attached late.
mount_volume() {
  local disk
  until disk=$(find_volume); do
    echo "waiting for the volume $device: attach it, or map it in the launch template" >&2
    sleep 10
  done
  if ! blkid "$disk" >/dev/null; then
    command -v mkfs.xfs >/dev/null || add_package xfsprogs xfsprogs
    mkfs.xfs -q -L etcd "$disk"
  fi
  if ! findmnt --fstab --mountpoint "$data" >/dev/null; then
    echo "UUID=$(blkid -s UUID -o value "$disk") $data auto defaults,noatime,nofail,x-systemd.device-timeout=0 0 2" >>/etc/fstab
  fi
  install -d "$data"
  systemctl daemon-reload
  mountpoint -q "$data" || mount "$data"
}

mount_volume
<% end %>

install_release
systemctl daemon-reload
systemctl enable --now "$unit"

# The daemon exits immediately and for good if its settings are wrong.
sleep 3
if systemctl is-failed --quiet "$unit"; then
  journalctl --output cat --lines 3 _SYSTEMD_UNIT="$unit"
  exit 1
fi
