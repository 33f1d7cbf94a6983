#!/bin/sh
# Writes ca.pem, cert.pem and key.pem of a server into the directory $1, which has Consul's program.
# $2: the datacenter, $3: the domain.
set -eu
cd "$1"
rm -f ./*.pem
./consul tls ca create -domain "$3"
./consul tls cert create -server -dc "$2" -domain "$3"
mv ./*-agent-ca.pem ca.pem
mv ./*-0-key.pem key.pem
mv ./*-0.pem cert.pem
