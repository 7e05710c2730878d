#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Checks the scripts of api/page for tools/lint.py: types, ESLint's rules, formatting. tests/page has the checkers'
# versions and settings. They are installed in a temporary folder, so the checkout stays free of node_modules.
set -eu
root=$(cd "$(dirname "$0")/.." && pwd)
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cp -R "$root/tests/page/." "$root/api/page" "$folder"
cd "$folder"
npm ci --ignore-scripts --no-audit --no-fund --loglevel=error >/dev/null

status=0
npx --no-install tsc --project . || status=1
npx --no-install eslint --max-warnings 0 page || status=1
npx --no-install prettier --no-color --check 'page/*.js' || status=1
exit "$status"
