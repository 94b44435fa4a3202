#!/bin/sh
# Nodes have no Node.js, so run the bundled one.
exec /usr/lib/nodeqos/node /usr/lib/nodeqos/nodeqos.mjs "$@"
