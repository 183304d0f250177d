#!/bin/sh
# Build the server into build/ at the top of the repository. It needs these packages of Debian:
# golang-go golang-github-hashicorp-raft-dev golang-github-hashicorp-raft-boltdb-dev
set -e
cd "$(dirname "$0")"
GO111MODULE=off CGO_ENABLED=0 GOPATH=/usr/share/gocode go build -o ../../../build/hashicorp-server ./*.go
