#!/bin/bash
# Installs etcd-appliance into a machine image. The user data of each instance
# configures and starts it.
set -euo pipefail
source='<% Source %>'
sha256='<% SHA256 %>'

<% Release %>

install_release
command -v mkfs.xfs >/dev/null || add_package xfsprogs xfsprogs # for the data volume
