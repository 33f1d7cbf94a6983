module consul-docker-host.example/registrator-standin

go 1.27.0
