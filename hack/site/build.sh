#!/usr/bin/env bash
# Builds docs/ into OUT/site. docs/dev/manual.md describes the site.
set -euo pipefail
cd "$(dirname "$0")/../.."
(($# == 3)) || { echo "usage: hack/site/build.sh OUT BASE_PATH REPOSITORY_URL" >&2; exit 2; }
out=$1
export SITE_BASE=$2 SOURCE_URL=$3

if ! command -v npm >/dev/null || ! node -e 'process.exit(parseInt(process.versions.node) < 26 ? 1 : 0)'; then
  echo "The site needs Node.js 26 or later, with npm: https://nodejs.org/en/download. You can edit and check docs/ without it." >&2
  exit 2
fi

# VitePress needs its packages above the pages. A copy keeps them away from the tools that walk the source tree.
work=$out/site-build
mkdir -p "$work"
rm -rf "$out/site" "$work/docs" "$work/.vitepress"
cp -R docs hack/site/{.npmrc,package.json,package-lock.json,tsconfig.json} "$work"
cp -R hack/site/vitepress "$work/.vitepress"
cd "$work"

if ! cmp -s package-lock.json node_modules/.installed; then
  npm ci --include=dev --no-audit --no-fund
  cp package-lock.json node_modules/.installed
fi
node_modules/.bin/tsc
node_modules/.bin/vitepress build
