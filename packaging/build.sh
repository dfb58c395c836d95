#!/bin/sh
# Runs build.ts, after checks that must work where the machine's Node.js is too old for TypeScript.
set -eu
PATH="$(printf "%s:" "$PWD"/node_modules/node-*/bin)$PATH"

if [ ! -e node_modules/.bin/tsc ]; then
  echo "s3d: the tools for the build are not installed; run 'npm ci' first, without --omit" >&2
  exit 1
fi
if ! node -e 'process.exit(process.features.typescript ? 0 : 1)'; then
  echo "s3d: Node.js $(node --version) can't run the build; run 'npm ci' without --omit, which installs one that can" >&2
  exit 1
fi
exec node packaging/build.ts
