"""Run the test suites: choose, shard, repeat and summarise them."""
