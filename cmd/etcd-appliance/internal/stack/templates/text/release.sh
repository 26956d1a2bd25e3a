# add_package DNF-NAME APT-NAME installs a package.
add_package() {
  if command -v dnf >/dev/null; then
    dnf install -y "$1"
  else
    apt-get update
    apt-get install -y "$2"
  fi
}

download() {
  case $source in
  s3://*)
    # Debian and Ubuntu images lack the AWS CLI. Not every Ubuntu has a package of it.
    if ! command -v aws >/dev/null && ! add_package awscli awscli; then
      echo "$source needs the AWS CLI: install it in the machine image, or publish the release at an https:// address" >&2
      return 1
    fi
    # The credentials of a new instance profile can be missing for some seconds, and
    # the AWS CLI does not retry that.
    for pause in 2 4 8 16 32 0; do
      aws s3 cp --no-progress "$source" "$1" && break
      [ $pause != 0 ] && sleep $pause || return 1
    done
    ;;
  *) curl --fail --silent --show-error --location --retry 5 --retry-connrefused --output "$1" "$source" ;;
  esac
  # The checksum matters because root unpacks the archive into /.
  if ! echo "$sha256  $1" | sha256sum --check --quiet; then
    echo "$source does not match the configured SHA-256 checksum '$sha256': installation aborted" >&2
    return 1
  fi
}

# install_archive does nothing if the machine image contains the release already.
install_archive() {
  local archive installed=/opt/etcd/release.sha256
  if [ -e "$installed" ] && [ "$(cat "$installed")" = "$sha256" ]; then
    return
  fi
  archive=$(mktemp)
  download "$archive"
  tar -xzf "$archive" -C / --strip-components=1 --no-same-owner --no-overwrite-dir
  rm -f "$archive"
  id etcd >/dev/null 2>&1 || useradd --system --no-create-home --shell /usr/sbin/nologin etcd
  echo "$sha256" >"$installed"
}

install_docker() {
  command -v docker >/dev/null || add_package docker docker.io
  systemctl enable --now docker
  # The machine image can contain the container image, but a tag can have moved
  # since then.
  if ! docker pull --quiet "$source" && ! docker image inspect "$source" >/dev/null; then
    echo "cannot pull $source, and nothing here logs in to a private registry such as ECR: use a release archive (https:// or s3://), or a machine image that contains the container image" >&2
    return 1
  fi
}

# install_release installs the release, and sets unit to the unit that runs it.
install_release() {
  case $source in
  https://* | s3://*)
    unit=etcd-appliance.service
    install_archive
    ;;
  *)
    unit=etcd-appliance-container.service
    install_docker
    ;;
  esac
}
