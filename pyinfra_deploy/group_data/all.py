"""The data that all hosts of the example share; a file with the name of a group adds to it."""

ssh_user = "root"
cdh_fleet = "example-production"
cdh_datacenter = "dc1"
cdh_secure_cluster = True
