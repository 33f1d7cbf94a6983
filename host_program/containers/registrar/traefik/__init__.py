"""Translate the labels of Traefik's Docker provider into tags with which its provider for Consul routes alike.

https://doc.traefik.io/traefik/reference/routing-configuration/other-providers/consul-catalog/
"""
