"""The data that all hosts of the example share; a file with the name of a group adds to it."""

ssh_user = "root"
cdh_fleet = "example-production"
cdh_datacenter = "dc1"
cdh_join = ["server-1.example", "server-2.example", "server-3.example"]
