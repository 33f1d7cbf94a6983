"""Read and change what belongs to the operating system: files, processes, units, sockets and interfaces."""
