"""Log in to hosts, and run pyinfra's steps and facts on them."""
