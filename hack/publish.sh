#!/usr/bin/env bash
# Publishes a release in two steps, between which the workflow signs it. An immutable release accepts no files
# once it is published, so publishing comes last. Both steps can be repeated, and leave a complete, published release alone.
#   upload   builds the release, pushes its image and chart to the repository owner's registry, and attaches its files to a draft
#   finish   publishes that draft
set -euo pipefail
cd "$(dirname "$0")/.."
[[ $# == 4 && $1 =~ ^(upload|finish)$ ]] || { echo "usage: hack/publish.sh upload|finish VERSION REGISTRY_HOST OWNER/REPOSITORY" >&2; exit 2; }
step=$1 version=$2 host=$3 repository=$4
# The name of an image must be lowercase.
registry=$host/$(tr '[:upper:]' '[:lower:]' <<<"${repository%/*}")
out=${OUT:-out}
files=$out/release/$version
notes="Download the attached \`values.yaml\`, and set \`range\` in it to your addresses. Then install the chart:

    helm install lvs-operator oci://$registry/charts/lvs-operator --version ${version#v} \\
      --namespace lvs-operator-system --create-namespace --values values.yaml --wait

If your cluster enforces Pod Security, first [label the namespace](https://github.com/$repository/blob/$version/charts/lvs-operator/README.md).
The [changelog](https://github.com/$repository/blob/$version/CHANGELOG.md) lists the changes."

fail() { echo "$1" >&2; exit 1; }
release() { gh release "$1" "$version" --repo "$repository" "${@:2}"; }
property() { release view --json "$1" --jq ".$1${2:-}"; }

# The release exists after an earlier run, or if a maintainer has created it on GitHub's web page.
if existing_notes=$(property body 2>&1); then
  exists=true
  draft=$(property isDraft)
  immutable=$(property isImmutable)
  attached=$(property assets '[].name')
elif [[ $existing_notes == *"release not found"* ]]; then
  exists=false draft=true immutable=false attached=
else
  fail "$existing_notes"
fi
complete=false
! grep -qx checksums.txt <<<"$attached" || complete=true

upload() {
  ! $immutable || fail "$version was published without its files, and is immutable. Release another version by pushing its tag."
  mkdir -p "$out"
  make release VERSION="$version" OUT="$out" REGISTRY="$registry" SOURCE_URL="https://github.com/$repository" \
    DOWNLOAD_URL="https://github.com/$repository/releases/download/$version" | tee "$out/release.log"
  image_digest=$(grep -F "pushed $registry/lvs-operator@" "$out/release.log" | cut -d@ -f2)
  chart=$(grep -F "pushed $registry/charts/lvs-operator@" "$out/release.log" | cut -d' ' -f2)

  $exists || release create --draft --verify-tag --notes "$notes"
  [[ $version != *-* ]] || release edit --prerelease=true
  # The checksums mark a complete set of files from one build, so they are removed first and attached last.
  ! $complete || release delete-asset checksums.txt --yes
  mapfile -t others < <(find "$files" -type f ! -name checksums.txt)
  release upload --clobber "${others[@]}"
  release upload "$files/checksums.txt"
  # The workflow signs and attests these.
  printf 'image=%s\ndigest=%s\nchart=%s\n' "$registry/lvs-operator" "$image_digest" "$chart" | tee -a "${GITHUB_OUTPUT:-/dev/null}"
}

finish() {
  $complete || fail "$version lacks its files. Run the step upload first."
  if [[ $existing_notes == "$notes" ]]; then
    release edit --draft=false
  else
    echo "$version remains a draft, because a maintainer has written its notes."
  fi
}

if $complete && ! $draft; then
  echo "$version is already published."
else
  "$step"
fi
