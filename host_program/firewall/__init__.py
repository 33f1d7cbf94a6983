"""Guard the address with nftables rules."""
