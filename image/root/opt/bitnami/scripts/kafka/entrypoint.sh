#!/bin/sh
# Commands written for Bitnami's image pass run.sh to this script.
exec "$@"
