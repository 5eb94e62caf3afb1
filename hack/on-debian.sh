#!/usr/bin/env bash
# Usage: hack/on-debian.sh TARGET
# Makes TARGET on this host if it runs Debian 12 or 13 on amd64, and otherwise in a Debian container.
# CONTAINER names the engine, and forces a container. CONTAINER_IMAGE and CONTAINER_FLAGS apply when
# the container is created. This script must also run in the Bash 3.2 of macOS.
set -euo pipefail
cd "$(dirname "$0")/.."
target=$1

is_supported_debian() {
  local release=${OS_RELEASE:-/etc/os-release}
  [[ $(uname -sm) == "Linux x86_64" ]] && grep -qsx 'ID=debian' "$release" && grep -qEx 'VERSION_ID="?1[23]"?' "$release"
}

if [[ -z ${CONTAINER:-} ]] && is_supported_debian; then
  exec "${MAKE:-make}" "$target"
fi

engine=
problems=
for candidate in ${CONTAINER:-docker podman}; do
  if ! command -v "$candidate" >/dev/null; then
    problems+="  $candidate is not installed"$'\n'
  elif message=$("$candidate" ps 2>&1 >/dev/null); then
    engine=$candidate
    break
  else
    problems+="  $candidate does not work: $message"$'\n'
  fi
done
if [[ -z $engine ]]; then
  printf 'This command needs Debian 12 or 13 on amd64, or else Docker or Podman for a Debian container.\n%s' "$problems" >&2
  exit 1
fi

# One container for each checkout keeps the installed packages and Go's caches between runs.
name=lvs-operator-$(pwd | cksum | cut -d' ' -f1)
if ! running=$("$engine" container inspect --format '{{.State.Running}}' "$name" 2>/dev/null); then
  # With the host's network, a browser reaches the demo's dashboard. Relabeling the checkout for
  # SELinux would change the user's files.
  flags=(--platform linux/amd64 --init --network host --security-opt label=disable --volume "$PWD:/src" --workdir /src)
  # The tests with mail servers create mount namespaces.
  flags+=(--cap-add SYS_ADMIN --security-opt apparmor=unconfined)
  if [[ -w /dev/kvm ]]; then
    flags+=(--device /dev/kvm)
  fi
  # The checkout belongs to another user than the container's.
  flags+=(--env GIT_CONFIG_COUNT=1 --env GIT_CONFIG_KEY_0=safe.directory --env GIT_CONFIG_VALUE_0=/src)
  "$engine" create --name "$name" "${flags[@]}" ${CONTAINER_FLAGS:-} \
    "${CONTAINER_IMAGE:-docker.io/library/golang:1.27-trixie}" sleep infinity >/dev/null
fi

finish() {
  # Docker creates files as root.
  "$engine" exec "$name" find /src -xdev -user root -exec chown --no-dereference --reference=/src {} + || true
  if [[ $running != true ]]; then
    "$engine" stop "$name" >/dev/null
  fi
}
"$engine" start "$name" >/dev/null
trap finish EXIT

echo "Running in a Debian container. '$engine exec -it $name bash' opens a shell in it, and '$engine rm $name' frees its disk space."
command=("$engine" exec)
if [[ -t 0 && -t 1 ]]; then
  command+=(--interactive --tty)
fi
for variable in KEEP KERNEL KUBERNETES CI RAPID_SEED RAPID_CHECKS GOPROXY; do
  if [[ -n ${!variable:-} ]]; then
    command+=(--env "$variable=${!variable}")
  fi
done
"${command[@]}" "$name" make "$target"
