#!/bin/sh
# Commands written for Bitnami's and Apache's images pass the start script to an entry point.
exec "$@"
